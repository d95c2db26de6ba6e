namespace KvNode.Server.Network;

/// <summary>The address could not be listened on.</summary>
internal sealed class ListenException(string address, Exception cause)
    : IOException($"cannot listen on {address}: {cause.GetBaseException().Message}", cause);
