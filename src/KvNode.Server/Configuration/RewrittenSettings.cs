using KvNode.Commands.Users;
using KvNode.Server.Options;

namespace KvNode.Server.Configuration;

/// <summary>The cluster's settings and users that CONFIG REWRITE has put into the file. A restart with the earlier ones would take them for the operator's changes.</summary>
internal sealed record RewrittenSettings(WantedSettings Wanted, string Password, IReadOnlyList<UserLine> UserLines)
{
    public static RewrittenSettings Read(BinaryReader reader)
    {
        var values = reader.ReadList(() => (reader.ReadString(), reader.ReadString())).ToDictionary(StringComparer.Ordinal);
        var wanted = new WantedSettings(values, reader.ReadOptional(() => new WantedSource(reader.ReadString(), reader.ReadInt32())))
        {
            OfFiles = reader.ReadOptional(() => reader.ReadList(reader.ReadString).ToHashSet(StringComparer.Ordinal)),
            Password = reader.ReadOptional(reader.ReadString),
        };
        return new RewrittenSettings(wanted, reader.ReadString(), reader.ReadList(() => new UserLine(reader.ReadString(), reader.ReadList(reader.ReadBlock))));
    }

    public void Write(BinaryWriter writer)
    {
        writer.WriteList(Wanted.Values, setting =>
        {
            writer.Write(setting.Key);
            writer.Write(setting.Value);
        });
        writer.WriteOptional(Wanted.Source, source =>
        {
            writer.Write(source.Host);
            writer.Write(source.Port);
        });
        writer.WriteOptional(Wanted.OfFiles, names => writer.WriteList(names, writer.Write));
        writer.WriteOptional(Wanted.Password, writer.Write);
        writer.Write(Password);
        writer.WriteList(UserLines, line =>
        {
            writer.Write(line.Source);
            writer.WriteList(line.Words, writer.WriteBlock);
        });
    }

    public NodeOptions ApplyTo(NodeOptions options) => options with
    {
        Wanted = Wanted,
        Security = options.Security.UserFile.Length > 0 ? options.Security : options.Security with { Password = Password, UserLines = UserLines },
    };
}
