using KvNode.Server.Configuration;

namespace KvNode.Server.Hosting;

/// <summary>The parts of a <see cref="NodeRunner"/> that each of its nodes uses.</summary>
/// <param name="RequestStop">Asks the runner to dispose the node; for SHUTDOWN.</param>
/// <param name="Stopping">Completes with the reason when the process shall end. That also ends a load of Redis's files.</param>
/// <param name="Fatal">The handler of fatal errors.</param>
internal sealed record NodeOwner(LogFilter Log, SettingChanges Changes, Action RequestStop, Task<string> Stopping, Action<Exception> Fatal);
