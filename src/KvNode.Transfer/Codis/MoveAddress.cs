using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;

namespace KvNode.Transfer.Codis;

/// <summary>The name of a server to which keys move, and the login there.</summary>
internal static class MoveAddress
{
    /// <summary>A host as a client has typed it. Errors repeat it, so it has no control characters.</summary>
    public static string NameOf(byte[] word) => string.Concat(Encoding.Latin1.GetString(word).Select(static letter => char.IsControl(letter) ? '?' : letter));

    /// <summary>The password of the other server; empty: it needs none.</summary>
    public static byte[] PasswordFor(IFeatureHost node)
    {
        using var view = node.OpenView();
        return Encoding.Latin1.GetBytes(ClusterSettings.In(view).ForeignPassword);
    }
}
