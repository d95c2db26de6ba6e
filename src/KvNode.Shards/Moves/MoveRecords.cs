using System.Buffers.Binary;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Shards;
using KvNode.Shards.Moves.Core;
using KvNode.Storage;

namespace KvNode.Shards.Moves;

/// <summary>Keeps a <see cref="MoveState"/> in the system database.</summary>
/// <remarks>PERSISTED. Numbers are big-endian in keys, and little-endian in values. A text is UTF-8 behind its length, 7 bits a byte:
/// <code>
/// 'j' 'j' job 8      -> target:u64 node:text slots:text created:i64 phase:u8 attempt:i64 revision:i64 clock:i64 epoch:u64 cancelling:u8 updated:i64 message:text
/// 'j' 'i' source 8   -> attempt:i64 job:i64 slots:text created:i64 status:u8 offset:i64 updated:i64 message:text
/// 'j' 'l' 0 8        -> slots:text version:i64 kept:text
/// </code></remarks>
internal static class MoveRecords
{
    private const byte Letter = (byte)'j';

    public static MoveState Load(KeyspaceView view)
    {
        var state = MoveState.Empty;
        foreach (var (key, value) in SystemDatabase.ReadAll(view, [Letter]))
        {
            using var reader = new BinaryReader(new MemoryStream(value));
            var id = BinaryPrimitives.ReadUInt64BigEndian(key.AsSpan(2));
            state = (char)key[1] switch
            {
                'j' => state with { Jobs = state.Jobs.Add(ReadJob((long)id, reader)) },
                'i' => state with { Imports = state.Imports.Add(id, ReadImport(id, reader)) },
                'l' => state with { Leftovers = ReadLeftovers(reader) },
                _ => throw new InvalidDataException("the records of moves are malformed"),
            };
        }

        return state;
    }

    /// <summary>Keys of foreign slots wait for their deletion, or are kept. Any thread.</summary>
    public static bool HasLeftovers(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        if (!view.TryGetRecord(KeyOf('l', 0), out var stored))
        {
            return false;
        }

        using var reader = new BinaryReader(new MemoryStream(stored.ToArray()));
        return ReadLeftovers(reader) is not { Slots.IsEmpty: true, Kept.IsEmpty: true };
    }

    /// <summary>Writes what differs from the stored state.</summary>
    public static void Save(WriteView view, MoveState state, MoveState stored)
    {
        using var system = new SystemDatabase(view);
        if (state.Jobs != stored.Jobs)
        {
            foreach (var job in stored.Jobs.ExceptBy(state.Jobs.Select(static job => job.Id), static job => job.Id))
            {
                _ = view.Remove(KeyOf('j', (ulong)job.Id));
            }

            foreach (var job in state.Jobs.Except(stored.Jobs))
            {
                Put(view, KeyOf('j', (ulong)job.Id), writer => Write(writer, job));
            }
        }

        foreach (var import in state.Imports.Values.Where(import => import != stored.Imports.GetValueOrDefault(import.Source)))
        {
            Put(view, KeyOf('i', import.Source), writer => Write(writer, import));
        }

        if (state.Leftovers != stored.Leftovers)
        {
            Put(view, KeyOf('l', 0), writer => Write(writer, state.Leftovers));
        }
    }

    private static Leftovers ReadLeftovers(BinaryReader reader) => new(SlotSet.Parse(reader.ReadString()), reader.ReadInt64(), SlotSet.Parse(reader.ReadString()));

    private static MoveJob ReadJob(long id, BinaryReader reader) => new(id, reader.ReadUInt64(), reader.ReadString(), SlotSet.Parse(reader.ReadString()), reader.ReadInt64())
    {
        Phase = (JobPhase)reader.ReadByte(),
        Attempt = reader.ReadInt64(),
        Seal = new Counters(reader.ReadInt64(), reader.ReadInt64(), reader.ReadUInt64()),
        IsCancelling = reader.ReadBoolean(),
        UpdatedMs = reader.ReadInt64(),
        Message = reader.ReadString(),
    };

    private static void Write(BinaryWriter writer, MoveJob job)
    {
        writer.Write(job.Target);
        writer.Write(job.TargetNode);
        writer.Write(job.Slots.ToString());
        writer.Write(job.CreatedMs);
        writer.Write((byte)job.Phase);
        Array.ForEach([job.Attempt, job.Seal.Revision, job.Seal.ClockMs], writer.Write);
        writer.Write(job.Seal.Epoch);
        writer.Write(job.IsCancelling);
        writer.Write(job.UpdatedMs);
        writer.Write(job.Message);
    }

    private static Import ReadImport(ulong source, BinaryReader reader) =>
        new(source, reader.ReadInt64(), reader.ReadInt64(), SlotSet.Parse(reader.ReadString()), reader.ReadInt64())
        {
            Status = (ImportStatus)reader.ReadByte(),
            Offset = reader.ReadInt64(),
            UpdatedMs = reader.ReadInt64(),
            Message = reader.ReadString(),
        };

    private static void Write(BinaryWriter writer, Import import)
    {
        Array.ForEach([import.Attempt, import.Job], writer.Write);
        writer.Write(import.Slots.ToString());
        writer.Write(import.CreatedMs);
        writer.Write((byte)import.Status);
        Array.ForEach([import.Offset, import.UpdatedMs], writer.Write);
        writer.Write(import.Message);
    }

    private static void Write(BinaryWriter writer, Leftovers leftovers)
    {
        writer.Write(leftovers.Slots.ToString());
        writer.Write(leftovers.Version);
        writer.Write(leftovers.Kept.ToString());
    }

    private static void Put(WriteView view, byte[] key, Action<BinaryWriter> write)
    {
        using var value = new MemoryStream();
        using var writer = new BinaryWriter(value);
        write(writer);
        view.SetString(key, value.ToArray());
    }

    private static byte[] KeyOf(char kind, ulong id)
    {
        byte[] key = [Letter, (byte)kind, .. new byte[sizeof(ulong)]];
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(2), id);
        return key;
    }
}
