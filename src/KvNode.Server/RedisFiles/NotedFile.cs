using System.Globalization;

namespace KvNode.Server.RedisFiles;

/// <summary>One version of a file of Redis, as a line of <see cref="LoadedFiles"/> or of the <see cref="ExportNote"/>.</summary>
/// <remarks>PERSISTED. A copy of the directory may have other times, so the hash decides then.
/// <code>
/// bytes, blank, time of the last write in ticks, blank, XXH128 in hexadecimal, blank, path from the data directory
/// </code>
/// While an export replaces a file, that file has a line for each version. The line of a file to which the node appends has the offset of its first
/// <see cref="IncrementPieces">piece</see> for the bytes, 0 for the time, and <c>growing</c> for the hash.
/// Release 1.6.0 ended the paths of both kinds with <c>/either</c>, which has no meaning.</remarks>
internal sealed record NotedFile(long Bytes, long Ticks, string Hash, string Name)
{
    public const string Growing = "growing";

    private const string Either = "/either";

    /// <returns>Null: the line is damaged.</returns>
    public static NotedFile? Parse(string line)
    {
        if (line.Split(' ', 4) is not [var size, var time, var hash, var name]
            || !long.TryParse(size, CultureInfo.InvariantCulture, out var bytes) || !long.TryParse(time, CultureInfo.InvariantCulture, out var ticks))
        {
            return null;
        }

        return new NotedFile(bytes, ticks, hash, name.EndsWith(Either, StringComparison.Ordinal) ? name[..^Either.Length] : name);
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Bytes} {Ticks} {Hash} {Name}");
}
