namespace KvNode.Server.Options;

/// <summary>Lists, optional values and byte strings, for the settings that the program hands to itself at a restart.</summary>
internal static class BinaryFields
{
    public static void WriteList<T>(this BinaryWriter writer, IReadOnlyCollection<T> items, Action<T> write)
    {
        writer.Write(items.Count);
        foreach (var item in items)
        {
            write(item);
        }
    }

    public static T[] ReadList<T>(this BinaryReader reader, Func<T> read) => [.. Enumerable.Range(0, reader.ReadInt32()).Select(_ => read())];

    public static void WriteOptional<T>(this BinaryWriter writer, T? item, Action<T> write)
        where T : class => writer.WriteList<T>(item is null ? [] : [item], write);

    public static T? ReadOptional<T>(this BinaryReader reader, Func<T> read)
        where T : class => reader.ReadList(read).SingleOrDefault();

    public static void WriteBlock(this BinaryWriter writer, byte[] bytes)
    {
        writer.Write(bytes.Length);
        writer.Write(bytes);
    }

    public static byte[] ReadBlock(this BinaryReader reader) => reader.ReadBytes(reader.ReadInt32());
}
