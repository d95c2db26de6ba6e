using KvNode.Commands.Stats;
using KvNode.Commands.Table.Shards;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>A request to a member or a shard, which answers with its <see cref="HotKeyReport"/>.</summary>
/// <param name="News">The receiver first follows this recording, unless it knows a later one or a later phase. Null: nothing changes.</param>
/// <param name="FirstHash">The report has only keys from this hash on. Null: it has no keys.</param>
internal readonly record struct HotKeyRequest(HotKeyRecording? News, ulong? FirstHash);

/// <summary>Writes and reads what members and shards tell each other of hot keys.</summary>
/// <remarks>A member's answer has at most 32 KiB, which long keys exceed. So a report comes in pages. The member keeps nothing between them, and the
/// ranks of the keys change meanwhile. The pages are therefore in the order of the keys' hashes, where no key can come twice.
/// ON THE WIRE, little-endian; a string or a name follows its length, as <see cref="BinaryWriter"/> writes it.
/// <code>
/// request   = recording, bool wants keys, u64 first hash
/// report    = recording, 3 cost, i64 user ms, i64 system ms, bool is late, i32 count, strings, *( true, u64 hash, cost, name ), false, u64 next hash or 0
/// recording = false | true, u64 id, i64 start, u8 phase, i64 elapsed, bool CPU, bool NET, i32 count, i32 seconds, i32 ratio, slots
/// slots     = false | true, a bit for each slot
/// cost      = i64 nanoseconds, i64 bytes
/// </code></remarks>
internal static class HotKeyMessages
{
    // One more key always fits after so many bytes.
    public const int PageBytes = IPeerNotes.BytesMax - (2 * Commands.CommandLimits.HotKeyNameBytesMax);

    public static MemberQuestion Question { get; } = new("hotkeys", ArgumentShape.AtLeast(2 + sizeof(ulong)), firstRelease: "1.6.0");

    public static byte[] Encode(HotKeyRequest request) => Encode(writer =>
    {
        Write(writer, request.News);
        writer.Write(request.FirstHash is not null);
        writer.Write(request.FirstHash ?? 0);
    });

    public static HotKeyRequest ReadRequest(byte[] bytes)
    {
        using var reader = new BinaryReader(new MemoryStream(bytes));
        var news = ReadRecording(reader);
        return new HotKeyRequest(news, reader.ReadBoolean() ? reader.ReadUInt64() : null);
    }

    /// <param name="pageBytes">The page takes no further key at this length.</param>
    public static byte[] Encode(HotKeyReport report, ulong firstHash = 0, int pageBytes = int.MaxValue) => Encode(writer =>
    {
        Write(writer, report.Recording);
        Write(writer, report.Totals.All);
        Write(writer, report.Totals.Selected);
        Write(writer, report.Totals.Sampled);
        writer.Write(report.Cpu.UserMs);
        writer.Write(report.Cpu.SystemMs);
        writer.Write(report.IsLate);
        writer.Write(report.Missing.Length);
        Array.ForEach(report.Missing, writer.Write);
        var keys = new Queue<HotKey>(report.Keys.Where(key => key.Hash >= firstHash).OrderBy(static key => key.Hash));
        while (writer.BaseStream.Length < pageBytes && keys.TryDequeue(out var key))
        {
            writer.Write(true);
            writer.Write(key.Hash);
            Write(writer, key.Cost);
            writer.Write7BitEncodedInt(key.Name.Length);
            writer.Write(key.Name);
        }

        writer.Write(false);
        writer.Write(keys.TryPeek(out var next) ? next.Hash : 0);
    });

    /// <param name="nextHash">Gets the first hash of the next page; 0: this is the last one.</param>
    public static HotKeyReport ReadReport(byte[] bytes, out ulong nextHash)
    {
        using var reader = new BinaryReader(new MemoryStream(bytes));
        var report = new HotKeyReport(ReadRecording(reader))
        {
            Totals = new HotKeyTotals(ReadCost(reader), ReadCost(reader), ReadCost(reader)),
            Cpu = (reader.ReadInt64(), reader.ReadInt64()),
            IsLate = reader.ReadBoolean(),
            Missing = [.. Enumerable.Range(0, reader.ReadInt32()).Select(_ => reader.ReadString())],
        };
        var keys = new List<HotKey>();
        while (reader.ReadBoolean())
        {
            keys.Add(new HotKey(Hash: reader.ReadUInt64(), Cost: ReadCost(reader), Name: reader.ReadBytes(reader.Read7BitEncodedInt())));
        }

        nextHash = reader.ReadUInt64();
        return report with { Keys = [.. keys] };
    }

    private static byte[] Encode(Action<BinaryWriter> write)
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        write(writer);
        return bytes.ToArray();
    }

    private static void Write(BinaryWriter writer, KeyCost cost)
    {
        writer.Write(cost.Nanoseconds);
        writer.Write(cost.Bytes);
    }

    private static KeyCost ReadCost(BinaryReader reader) => new(reader.ReadInt64(), reader.ReadInt64());

    private static void Write(BinaryWriter writer, HotKeyRecording? recording)
    {
        writer.Write(recording is not null);
        if (recording is not { Plan: var plan })
        {
            return;
        }

        writer.Write(recording.Id);
        writer.Write(recording.StartMs);
        writer.Write((byte)recording.Phase);
        writer.Write(recording.ElapsedMs);
        writer.Write(plan.RanksTime);
        writer.Write(plan.RanksBytes);
        writer.Write(plan.Count);
        writer.Write(plan.Seconds);
        writer.Write(plan.SampleRatio);
        writer.Write(plan.Slots is not null);
        if (plan.Slots is { } slots)
        {
            var bits = new byte[ClusterSlots.Count / 8];
            foreach (var slot in Enumerable.Range(0, ClusterSlots.Count).Where(slots.Contains))
            {
                bits[slot / 8] |= (byte)(1 << (slot % 8));
            }

            writer.Write(bits);
        }
    }

    private static HotKeyRecording? ReadRecording(BinaryReader reader) => !reader.ReadBoolean() ? null : new HotKeyRecording(
        Id: reader.ReadUInt64(),
        StartMs: reader.ReadInt64(),
        Phase: (RecordingPhase)reader.ReadByte(),
        ElapsedMs: reader.ReadInt64(),
        Plan: new HotKeyPlan(reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadInt32(), reader.ReadInt32(), reader.ReadInt32(), ReadSlots(reader)));

    private static SlotSet? ReadSlots(BinaryReader reader)
    {
        if (!reader.ReadBoolean())
        {
            return null;
        }

        var bits = reader.ReadBytes(ClusterSlots.Count / 8);
        return SlotSet.Where(slot => (bits[slot / 8] & (1 << (slot % 8))) != 0);
    }
}
