using System.Buffers;
using System.Text;
using KvNode.Scripts;

namespace KvNode.Commands.Scripting;

/// <summary>The SHA-1 of a script's source, in each form that a call needs. A compiled script keeps its name, so that its calls convert nothing.</summary>
internal sealed class ScriptName
{
    private ScriptName(ReadOnlySpan<byte> hash)
    {
        Key = ScriptStore.KeyOf(hash);
        Text = Convert.ToHexStringLower(hash);
        Digits = Encoding.ASCII.GetBytes(Text);
    }

    /// <summary>The key of the source in <see cref="ScriptStore"/>.</summary>
    public byte[] Key { get; }

    public ReadOnlySpan<byte> Hash => Key.AsSpan(^ScriptStore.NameBytes);

    /// <summary>40 digits in lower case.</summary>
    public string Text { get; }

    /// <inheritdoc cref="Text"/>
    public byte[] Digits { get; }

    public static ScriptName Of(ReadOnlySpan<byte> source) => new(Convert.FromHexString(Script.NameOf(source)));

    /// <param name="digits">In any letter case.</param>
    /// <returns>Null when they are no SHA-1.</returns>
    public static ScriptName? Parse(ReadOnlySpan<byte> digits)
    {
        Span<byte> hash = stackalloc byte[ScriptStore.NameBytes];
        return digits.Length == 2 * hash.Length && Convert.FromHexString(digits, hash, out _, out _) == OperationStatus.Done ? new ScriptName(hash) : null;
    }
}

/// <summary>A source that this node has compiled.</summary>
/// <param name="Script">Null when the source is wrong.</param>
/// <param name="Error">Null unless it is.</param>
internal sealed record CompiledScript(ScriptName Name, Script? Script, byte[]? Error);
