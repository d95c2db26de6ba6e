global using Xunit;
using Xunit.Sdk;
using Xunit.v3;

// The simulations use all processors by themselves.
[assembly: Parallelization(Mode = ParallelMode.None)]
[assembly: CaptureConsole]
