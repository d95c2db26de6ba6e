namespace KvNode.Server.Sessions;

/// <summary>A feature of accepted connections. Its token is set when their listener has stopped, and waits for them to close.</summary>
internal sealed record ListenerStop(CancellationToken Token);
