namespace KvNode.Server.Options;

/// <summary>A directory the node needs could not be made.</summary>
internal sealed class CannotCreateException(string message, Exception? cause = null) : IOException(message, cause);
