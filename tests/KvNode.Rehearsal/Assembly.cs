global using Xunit;
using Xunit.v3;

// Most tests wait for most of their time. The collection Timing has the tests that cannot share the machine.
[assembly: Parallelization(MaxThreads = 2)]
[assembly: CaptureConsole]
