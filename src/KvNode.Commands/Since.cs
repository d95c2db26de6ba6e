namespace KvNode.Commands;

/// <summary>
/// PERSISTED. The cluster level at which each effect begins. Code that chooses between an old and a new meaning asks for the effect,
/// as in <c>cx.Level >= Since.ListBlocks</c>, so that a reader sees which branches belong together.
/// </summary>
internal static class Since
{
}
