global using Xunit;

// Three nodes at a time: each waits for its disk most of the time.
[assembly: CollectionBehavior(MaxParallelThreads = 3)]
[assembly: CaptureConsole]
