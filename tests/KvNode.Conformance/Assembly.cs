global using Xunit;

// Most tests wait for most of their time. Those that cannot share the machine are in the collection Timing.
[assembly: CollectionBehavior(MaxParallelThreads = 2)]
[assembly: CaptureConsole]
