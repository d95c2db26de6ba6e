using System.Buffers.Binary;
using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>
/// The files <c>seats</c> and <c>held</c> in the data directory. Only members of a larger cluster have them.
/// </summary>
/// <remarks>PERSISTED, little-endian: u32 CRC32C of the record, u32 its length, and the record: u8 version 1, u64 cluster id, u64 node id, and the
/// content as a block. A file with other ids is from before a recovery or a rejoin, and counts as missing. One thread at a time for each file.</remarks>
internal sealed class SeatFiles(IDisk disk, NodeIdentity identity)
{
    private const string SeatsName = DataFiles.Seats;
    private const string HeldName = DataFiles.Held;
    private const byte Version = 1;
    private const int HeaderBytes = 8;
    private const int BytesMax = 1 << 20;

    public string Location => disk.Location;

    /// <summary>A damaged file may have held a floor, so it reads as <see cref="Loss.Damage"/>.</summary>
    public SeatState ReadSeats()
    {
        try
        {
            return Read(SeatsName) is { } content ? SeatState.Decode(content) : new SeatState();
        }
        catch (FormatException)
        {
            return new SeatState { Loss = Loss.Damage };
        }
    }

    /// <summary>Call it before entries or votes leave a damaged log. From its next start on, the node takes no part until it has a floor. Durable when it returns.</summary>
    public void NoteDamage() => WriteSeats(ReadSeats() with { Loss = Loss.Damage });

    /// <summary>Durable when it returns. A crash leaves the old file or the new one.</summary>
    public void WriteSeats(SeatState state) => DurableFile.Replace(disk, SeatsName, Frame(state.Encode()));

    public HeldEntries ReadHeld()
    {
        try
        {
            return Read(HeldName) is { } content ? HeldEntries.Decode(content) : new HeldEntries();
        }
        catch (FormatException)
        {
            // A power cut has torn the file.
            return new HeldEntries();
        }
    }

    /// <summary>In place and without a sync, so it costs the log nothing. Its loss makes fewer copies known as old; the vote floor keeps them harmless.</summary>
    public void WriteHeld(byte[] content)
    {
        using var file = Exists(HeldName) ? disk.Open(HeldName) : disk.Create(HeldName);
        file.Write(0, Frame(content));
    }

    private bool Exists(string name) => Array.IndexOf(disk.List(), name) >= 0;

    private byte[] Frame(byte[] content)
    {
        var writer = new CoreWriter();
        writer.Byte(Version);
        writer.Number(identity.ClusterId);
        writer.Number(identity.NodeId);
        writer.Block(content);
        var record = writer.ToArray();
        var bytes = new byte[HeaderBytes + record.Length];
        BinaryPrimitives.WriteUInt32LittleEndian(bytes, Crc32C.Of(record));
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(sizeof(uint)), record.Length);
        record.CopyTo(bytes, HeaderBytes);
        return bytes;
    }

    /// <returns>Null: this member has no such file.</returns>
    private byte[]? Read(string name)
    {
        if (!Exists(name))
        {
            return null;
        }

        using var file = disk.Open(name, readOnly: true);
        var bytes = new byte[Math.Clamp(file.Length, HeaderBytes, BytesMax)];
        _ = file.Read(0, bytes);
        var record = new CoreReader(bytes.AsSpan(sizeof(uint))).Block();
        var reader = new CoreReader(record);
        reader.Expect(Crc32C.Of(record) == BinaryPrimitives.ReadUInt32LittleEndian(bytes), "its checksum does not match");
        reader.Expect(reader.Byte() == Version, "its format version is not known to this program");
        return (reader.Number(), reader.Number()) == (identity.ClusterId, identity.NodeId) ? reader.Block().ToArray() : null;
    }
}
