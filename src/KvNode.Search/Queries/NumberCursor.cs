using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Search.Queries;

/// <summary>Finds ascending numbers in an ascending list. A search costs the logarithm of its distance from the last one.</summary>
internal ref struct NumberCursor(List<long> numbers)
{
    private const int NearPositions = 8;

    private readonly ReadOnlySpan<long> _numbers = CollectionsMarshal.AsSpan(numbers);

    /// <summary>Of the first number that is not below the last one that was sought.</summary>
    public int Position { get; private set; }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TrySeek(long number)
    {
        // In two dense lists it is mostly the next number.
        var at = Position;
        if ((uint)(at + 1) < (uint)_numbers.Length && _numbers[at + 1] == number)
        {
            Position = at + 1;
            return true;
        }

        var nearEnd = Math.Min(at + NearPositions, _numbers.Length);
        while (at < nearEnd && _numbers[at] < number)
        {
            at++;
        }

        Position = at == nearEnd ? at + Gallop(_numbers[at..], number) : at;
        return Position < _numbers.Length && _numbers[Position] == number;
    }

    private static int Gallop(ReadOnlySpan<long> rest, long number)
    {
        var reach = NearPositions;
        while (reach < rest.Length && rest[reach - 1] < number)
        {
            reach *= 2;
        }

        var found = rest[..Math.Min(reach, rest.Length)].BinarySearch(number);
        return found < 0 ? ~found : found;
    }
}
