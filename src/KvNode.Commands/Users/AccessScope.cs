namespace KvNode.Commands.Users;

/// <summary>The facts beside a command and its user that decide whether it may run. Within a log entry they are the same on all nodes.</summary>
/// <param name="Database">The one that is selected when the command runs.</param>
/// <param name="Level">Within a log entry, its cluster level.</param>
/// <param name="IsStrict">See <see cref="UserDirectory.IsStrict"/>.</param>
/// <param name="Databases">The number of databases that the cluster has.</param>
internal readonly record struct AccessScope(int Database, int Level, bool IsStrict, int Databases);
