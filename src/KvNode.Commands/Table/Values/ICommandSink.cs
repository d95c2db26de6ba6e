using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Values;

/// <summary>The commands that the reader of a sink gets, where Redis has several for one purpose.</summary>
internal enum CommandDialect
{
    /// <summary>The oldest ones, such as HMSET: a replica or the target of a sync may be any Redis.</summary>
    Oldest,

    /// <summary>The commands of Redis 7, such as HSET with several fields.</summary>
    Current,
}

/// <summary>Takes the commands that make or change a value at another server. One thread at a time.</summary>
/// <remarks>All nodes must give replicas the same bytes. So the commands of a change, and the numbers passed with them, are part of the
/// log's meaning.</remarks>
internal interface ICommandSink
{
    CommandDialect Dialect { get; }

    /// <summary>Of the store whose values are written: commands have wall time.</summary>
    ClockOffset ClockOffset { get; }

    /// <summary>A longer string is written in pieces.</summary>
    long StringBytesMax => CommandLimits.ValueBytes.Default;

    /// <summary>The reader may get elements that a value does not have, if later commands remove them.</summary>
    bool TakesStandIns => false;

    /// <summary>Takes the links between values until the database's last key; null: the sink gets no whole database.</summary>
    PendingLinks? Links => null;

    /// <summary>Writes the name of a command. The caller writes the arguments, each with <c>Bulk</c>.</summary>
    /// <param name="bytes">The length of the arguments that can be long.</param>
    /// <returns>Null: the sink drops the command.</returns>
    RespWriter? Begin(ReadOnlySpan<byte> name, int arguments, long bytes = 0);

    /// <summary>Begins an item of a command that takes any number of items behind its key, such as SADD. The sink decides how many items
    /// share a command. The caller writes the item's words.</summary>
    /// <param name="count">How many items of this command the key gets in all. 0: not known, and --parse-snapshot writes a command for each.</param>
    /// <inheritdoc cref="Begin"/>
    RespWriter? BeginItem(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, int words, long bytes, long count = 0);

    /// <summary>The commands that give a key's members their times are about to follow.</summary>
    /// <returns>True when the sink will ask for them later, by <see cref="DataType.RewriteTimes"/>.</returns>
    bool TryPutOffTimes(ReadOnlySpan<byte> key) => false;

    /// <summary>The time that the other server gets for a field.</summary>
    long TimeOfField(long timeMs) => timeMs;
}

/// <summary>The watcher of the store's writer. A collection writes its own changes to it, as commands.</summary>
internal interface ICommandWatcher : IValueWatcher
{
    /// <summary>The sink for the commands of a key, valid until the next call on the watcher; null: nobody wants them.</summary>
    ICommandSink? SinkOf(int database, scoped ReadOnlySpan<byte> key, ValueKind tag);

    /// <summary>A member has a time that the other server does not know, or a value that <see cref="ValueLayout.IsReportedWhole"/> has changed.</summary>
    void NoteTime(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> member);
}

/// <summary>Short forms for the commonest commands.</summary>
internal static class CommandSinks
{
    extension(in Collection items)
    {
        /// <summary>Takes the commands that repeat a change at replicas, or at the target of a move; null while there is neither.</summary>
        public ICommandSink? Changes => ((ICommandWatcher?)items.Watcher)?.SinkOf(items.Database, items.Key, items.Tag);
    }

    /// <summary>Deletes a field or a member, and tells replicas.</summary>
    /// <param name="name">The command that does so.</param>
    /// <returns>True when there was one.</returns>
    public static bool DeleteMember(this ref Collection items, ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> member)
    {
        var exists = items.Delete(Collection.Member, member);
        if (exists)
        {
            items.Changes?.Add(name, items.Key, member);
        }

        return exists;
    }

    extension(ICommandSink sink)
    {
        public void Write(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ReadOnlySpan<byte> word) => sink.Begin(name, 2, word.Length)?.Pair(key, word);

        public void Write(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, long number) =>
            sink.Write(name, key, CommandNumbers.Text(number, stackalloc byte[CommandNumbers.TextBytesMax]));

        public void Write(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
        {
            if (sink.Begin(name, 3, second.Length) is { } command)
            {
                command.Bulk(key);
                command.Pair(first, second);
            }
        }

        public void Write(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, long number, ReadOnlySpan<byte> word) =>
            sink.Write(name, key, CommandNumbers.Text(number, stackalloc byte[CommandNumbers.TextBytesMax]), word);

        /// <summary>Writes an item, see <see cref="ICommandSink.BeginItem"/>.</summary>
        public void Add(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ReadOnlySpan<byte> word) => sink.BeginItem(name, key, 1, word.Length)?.Bulk(word);

        /// <summary>Writes an item of two words.</summary>
        public void Add(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second, long count = 0) =>
            sink.BeginItem(name, key, 2, (long)first.Length + second.Length, count)?.Pair(first, second);
    }
}
