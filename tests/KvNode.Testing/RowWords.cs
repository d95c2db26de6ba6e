namespace KvNode.Testing;

/// <summary>Turns a command of <see cref="WriteRowCases"/> into arguments.</summary>
/// <remarks>The word <c>&lt;key&gt;</c> stands for the payload of a key, <c>&lt;slot&gt;</c> for the Codis slot of <c>s</c>, <c>&lt;last&gt;</c> for the last id
/// of <c>x</c>, and <c>&lt;none&gt;</c> for a dump without functions.</remarks>
/// <param name="client">Its server has no functions yet.</param>
public sealed class RowWords(RespClient client)
{
    private readonly byte[] _noFunctions = client.Call("FUNCTION", "DUMP").Bytes!;

    public RespArgument[] Of(string command) => Array.ConvertAll(command.Split(' '), ArgumentOf);

    private RespArgument ArgumentOf(string word) => word switch
    {
        "<slot>" => client.Call("SLOTSHASHKEY", "s")[0].Text,
        "<last>" => client.Call("XINFO", "STREAM", "x").Field("last-generated-id")!.Text,
        "<none>" => _noFunctions,
        ['<', .. var key, '>'] => client.Call("DUMP", key).Bytes!,
        _ => word.Replace(@"\x20", " ", StringComparison.Ordinal).Replace(@"\x0a", "\n", StringComparison.Ordinal),
    };
}
