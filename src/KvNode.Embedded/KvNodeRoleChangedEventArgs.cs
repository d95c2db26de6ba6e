namespace KvNode.Embedded;

/// <summary>The data of <see cref="KvNodeServer.RoleChanged"/>.</summary>
/// <param name="previous">The role before the change.</param>
/// <param name="role">The role after the change.</param>
public sealed class KvNodeRoleChangedEventArgs(KvNodeRole previous, KvNodeRole role) : EventArgs
{
    /// <summary>The role before the change.</summary>
    public KvNodeRole Previous { get; } = previous;

    /// <summary>The role after the change. The node may have a later one already.</summary>
    public KvNodeRole Role { get; } = role;
}
