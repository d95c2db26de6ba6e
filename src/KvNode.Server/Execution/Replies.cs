using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>The destination of replies.</summary>
/// <param name="Batch">The batch whose run they answer; null when there is none.</param>
internal readonly record struct Replies(RespWriter Writer, CommandBatch? Batch = null, int Run = 0);
