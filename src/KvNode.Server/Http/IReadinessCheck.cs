namespace KvNode.Server.Http;

/// <summary>A part of the node that can fail <c>/readyz</c>.</summary>
internal interface IReadinessCheck
{
    /// <summary>The reason for which the node serves nobody; null if it serves.</summary>
    string? Problem { get; }
}
