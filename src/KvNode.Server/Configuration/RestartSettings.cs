using KvNode.Native;
using KvNode.Server.Options;

namespace KvNode.Server.Configuration;

/// <summary>All that a node needs beside its arguments and variables to restart with the same settings.</summary>
/// <remarks>The program executes itself again for a repair. By then its standard input is at its end, and its files may be edited or gone.
/// So it hands these settings to the next program, in memory. An upgrade may have replaced that program, so the bytes begin with a version.</remarks>
internal sealed record RestartSettings(SettingFiles Files, SettingChanges Changes)
{
    private const byte Version = 1;

    public static RestartSettings New() => new(new SettingFiles(), new SettingChanges());

    /// <summary>The settings of the program that has restarted as this one; empty at a first start. Call it once.</summary>
    /// <exception cref="InvalidDataException">They have another version.</exception>
    public static RestartSettings Inherit()
    {
        if (OwnProgram.TakeHandover() is not { } bytes)
        {
            return New();
        }

        using var reader = new BinaryReader(new MemoryStream(bytes));
        return reader.ReadByte() == Version
            ? new RestartSettings(SettingFiles.Read(reader), SettingChanges.Read(reader))
            : throw new InvalidDataException("the node has restarted as another release, which cannot take over its settings. Start it again");
    }

    /// <inheritdoc cref="OwnProgram.TryRestart" path="/summary"/>
    public void TryRestart()
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        writer.Write(Version);
        Files.Write(writer);
        Changes.Write(writer);
        OwnProgram.TryRestart(bytes.ToArray(), Files.Paths);
    }

    /// <inheritdoc cref="SettingChanges.ApplyTo"/>
    public NodeOptions ApplyTo(NodeOptions options) => Changes.ApplyTo(options with { Security = options.Security with { Files = Files } });
}
