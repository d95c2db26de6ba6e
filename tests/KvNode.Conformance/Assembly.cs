global using Xunit;

// Most tests wait for most of their time. The collection Timing has the tests that cannot share the machine.
[assembly: CollectionBehavior(MaxParallelThreads = 4)]
[assembly: CaptureConsole]
