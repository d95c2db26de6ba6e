namespace KvNode.Storage;

/// <summary>The directory holds something this program must not touch: another program's data or an unknown format.</summary>
public sealed class DiskFormatException(string message) : IOException(message);
