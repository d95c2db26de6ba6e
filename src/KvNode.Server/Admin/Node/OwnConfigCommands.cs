using System.Text;
using System.Text.Unicode;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>The parts of CONFIG that concern one node: CONFIG REWRITE, and a CONFIG SET that names one of <see cref="IOwnSettings.Names"/>.</summary>
/// <remarks>Such a CONFIG SET needs no leader, unless it also names settings of the cluster. These go to the log as a CONFIG SET of their own.
/// A CONFIG SET that names a namespace comes here too, for the check of <see cref="NamespaceChange"/>.</remarks>
internal static class OwnConfigCommands
{
    public const string NoFile = "The server is running without a config file";

    public static bool NamesOwnSetting(CommandArgs args)
    {
        for (var i = 2; i < args.Count; i += 2)
        {
            if (OwnNameOf(args[i]) is not null)
            {
                return true;
            }
        }

        return false;
    }

    public static async ValueTask SetAsync(AsyncContext cx)
    {
        if (cx.Args.Length % 2 != 0)
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        var pairs = cx.Args[2..].Chunk(2).ToLookup(static pair => OwnNameOf(pair[0]) is not null);
        byte[][] ofCluster = [.. pairs[false].SelectMany(static pair => pair)];
        var answer = "+OK\r\n"u8.ToArray();
        try
        {
            KeyValuePair<string, string>[] own = [.. pairs[true].Select(TextOf)];
            await (own is [] ? ChangeClusterAsync()
                : (cx.Control.OwnSettings ?? throw new SettingRefusedException(own[0].Key, "can't set immutable config")).ChangeAsync(own, ChangeClusterAsync));
            cx.Reply.Raw(answer);
        }
        catch (SettingRefusedException refused)
        {
            // The reason may end with a long definition, which must not be cut.
            cx.Reply.Error(Encoding.UTF8.GetBytes(RespError.SettingRefusal(refused.Name, refused.Message).ReplaceLineEndings(" ")));
        }

        async Task<bool> ChangeClusterAsync()
        {
            if (ofCluster.Length > 0 && await Task.Run(() => NamespaceChange.FindRefusal(cx.Node.Store, pairs[false])) is var (name, reason))
            {
                throw new SettingRefusedException(name, reason);
            }

            answer = ofCluster.Length == 0 ? answer : await cx.RunAsync([cx.Args[0], cx.Args[1], .. ofCluster]);
            return answer is [(byte)'+', ..];
        }
    }

    public static async ValueTask RewriteAsync(AsyncContext cx)
    {
        if ((cx.Control.OwnSettings is { } settings ? await settings.RewriteAsync() : NoFile) is { } problem)
        {
            RespError.Because(cx.Reply, problem);
        }
        else
        {
            cx.Reply.Ok();
        }
    }

    public static string? OwnNameOf(ReadOnlySpan<byte> word)
    {
        foreach (var name in IOwnSettings.Names)
        {
            if (Ascii.EqualsIgnoreCase(word, name))
            {
                return name;
            }
        }

        return null;
    }

    private static KeyValuePair<string, string> TextOf(byte[][] pair)
    {
        var name = OwnNameOf(pair[0])!;
        return pair[1].Length <= Commands.CommandLimits.SettingTextMax && Utf8.IsValid(pair[1]) && !pair[1].AsSpan().ContainsAnyInRange((byte)0, (byte)0x1F)
            ? KeyValuePair.Create(name, Encoding.UTF8.GetString(pair[1]))
            : throw new SettingRefusedException(name, "argument must be one short line of UTF-8");
    }
}
