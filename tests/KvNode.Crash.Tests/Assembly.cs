global using Xunit;
using Xunit.v3;

// Three nodes at a time: each waits for its disk most of the time.
[assembly: Parallelization(MaxThreads = 3)]
[assembly: CaptureConsole]
