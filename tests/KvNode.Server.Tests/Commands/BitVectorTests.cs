using System.Numerics;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The lengths lie on both sides of a vector, of a block of eight vectors, and of a chunk.</summary>
public sealed class BitVectorTests
{
    [Theory]
    [InlineData(15)]
    [InlineData(17)]
    [InlineData(127)]
    [InlineData(128)]
    [InlineData(1100)]
    [InlineData(20_003)]
    public void VectorsGiveWhatSingleBytesGive(int length)
    {
        using var runner = new CommandRunner();
        var random = new Random(length);
        var (first, second, third) = (Store("a"), Store("b"), Store("c"));
        Expect("AND r a b", i => first[i] & second[i]);
        Expect("OR r a b", i => first[i] | second[i]);
        Expect("XOR r a b", i => first[i] ^ second[i]);
        Expect("NOT r a", i => ~first[i]);
        Expect("DIFF1 r a b", i => ~first[i] & second[i]);
        Expect("ONE r a b c", i => (first[i] ^ second[i] ^ third[i]) & ~(first[i] & second[i]));

        byte[] Store(string key)
        {
            var bytes = new byte[length];
            random.NextBytes(bytes);
            runner.Store.Write(db => db.SetString(Wire.Bytes(key), bytes));
            return bytes;
        }

        void Expect(string operation, Func<int, int> byteAt)
        {
            byte[] bytes = [.. Enumerable.Range(0, length).Select(i => (byte)byteAt(i))];
            _ = runner.Run($"BITOP {operation}");
            Assert.Equal($"${length}\r\n{Wire.Text(bytes)}\r\n", runner.Run("GET r"));
            Assert.Equal($":{bytes.Sum(static bits => BitOperations.PopCount(bits))}\r\n", runner.Run("BITCOUNT r"));
        }
    }
}
