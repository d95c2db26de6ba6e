using System.Buffers.Binary;
using System.Text;

namespace KvNode;

/// <summary>One kind of short question that a member asks another, outside the log. A follower that serves WAIT, for example, asks its leader
/// how many members have an entry. The asker builds its bytes from this description, and the other member finds the handler by the same one,
/// so the two cannot drift apart. <c>Server/Hosting/MemberQuestions.cs</c> lists all kinds.</summary>
/// <remarks>ON THE WIRE: the name in ASCII and then the argument, with nothing between them. Neither the name nor the shape of a released
/// question may change. Immutable; any thread.</remarks>
/// <param name="firstRelease">A member of an earlier release gives the empty answer, so the asker must expect that.</param>
public sealed class MemberQuestion(string name, ArgumentShape shape, string firstRelease)
{
    private readonly byte[] _name = Encoding.ASCII.GetBytes(name);

    public ReadOnlySpan<byte> Name => _name;

    public ArgumentShape Shape => shape;

    public string FirstRelease => firstRelease;

    /// <summary>Reads one number of an argument that <see cref="EncodeNumbers"/> has made.</summary>
    public static ulong NumberIn(ReadOnlySpan<byte> argument, int position = 0) => BinaryPrimitives.ReadUInt64LittleEndian(argument[(position * sizeof(ulong))..]);

    public byte[] Encode(ReadOnlySpan<byte> argument = default)
    {
        var question = Create(argument.Length, out var room);
        argument.CopyTo(room);
        return question;
    }

    public byte[] EncodeNumbers(params ReadOnlySpan<ulong> numbers)
    {
        var question = Create(numbers.Length * sizeof(ulong), out var room);
        for (var i = 0; i < numbers.Length; i++)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(room[(i * sizeof(ulong))..], numbers[i]);
        }

        return question;
    }

    /// <summary>Makes a question whose argument the caller fills in.</summary>
    public byte[] Create(int argumentBytes, out Span<byte> argument)
    {
        Invariant.Check(shape.Allows(argumentBytes), "an argument has the shape of its question");
        var question = new byte[_name.Length + argumentBytes];
        _name.CopyTo(question, 0);
        argument = question.AsSpan(_name.Length);
        return question;
    }

    public bool Matches(ReadOnlySpan<byte> question) => question.StartsWith(_name) && AllowsLength(question.Length);

    /// <summary>Some bytes match both kinds: one name begins with the other, and both allow the same total length.</summary>
    public bool Overlaps(MemberQuestion other)
    {
        if (!Name.StartsWith(other.Name) && !other.Name.StartsWith(Name))
        {
            return false;
        }

        // Beyond both minimums, the lengths that both allow repeat with the product of the steps.
        var first = Math.Max(Name.Length + shape.BytesMin, other.Name.Length + other.Shape.BytesMin);
        var period = Math.Max(1, shape.StepBytes * other.Shape.StepBytes);
        return Enumerable.Range(first, period).Any(length => AllowsLength(length) && other.AllowsLength(length));
    }

    public override string ToString() => $"'{name}' of {firstRelease}";

    private bool AllowsLength(int questionBytes) => shape.Allows(questionBytes - _name.Length);
}

/// <summary>The lengths that the argument of a <see cref="MemberQuestion"/> may have.</summary>
/// <param name="StepBytes">The argument may be longer than its minimum by any multiple of this; 0: it has one length.</param>
public readonly record struct ArgumentShape(int BytesMin, int StepBytes)
{
    public static ArgumentShape None => default;

    /// <summary>Any count of numbers.</summary>
    public static ArgumentShape NumberList => new(BytesMin: 0, StepBytes: sizeof(ulong));

    /// <summary>So many numbers of 8 bytes each, little-endian.</summary>
    public static ArgumentShape Numbers(int count) => new(count * sizeof(ulong), StepBytes: 0);

    public static ArgumentShape AtLeast(int bytes) => new(bytes, StepBytes: 1);

    public bool Allows(int bytes) => StepBytes == 0 ? bytes == BytesMin : bytes >= BytesMin && (bytes - BytesMin) % StepBytes == 0;
}
