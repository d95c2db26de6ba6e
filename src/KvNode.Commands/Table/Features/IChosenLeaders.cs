namespace KvNode.Commands.Table.Features;

/// <summary>A feature that transfers the lead by itself, and must not undo a client's transfer. Any thread.</summary>
internal interface IChosenLeaders
{
    /// <summary>A client's transfer has succeeded. Completes when the new leader knows that it was chosen.</summary>
    Task KeepLeaderAsync(IFeatureHost host);
}
