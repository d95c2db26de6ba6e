using System.Globalization;

namespace KvNode.Commands.Settings;

/// <summary>The limits for the unsent replies of one class of clients. A size of 0 is no limit.</summary>
/// <param name="SoftSeconds">A client may stay beyond the soft limit for so long.</param>
internal readonly record struct ClassLimit(long HardBytes, long SoftBytes, int SoftSeconds)
{
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{HardBytes} {SoftBytes} {SoftSeconds}");
}

/// <summary>The value of <c>client-output-buffer-limit</c>: <c>normal 0 0 0 slave 0 0 0 pubsub 0 0 0</c>.</summary>
internal sealed record ClassLimits(ClassLimit Normal, ClassLimit Replica, ClassLimit Subscriber)
{
    public const string Name = "client-output-buffer-limit";

    private const int WordsPerClass = 4;
    private const int MiB = 1024 * 1024;

    /// <summary>Redis's.</summary>
    public static ClassLimits Default { get; } = new(default, new(256 * MiB, 64 * MiB, 60), new(32 * MiB, 8 * MiB, 60));

    /// <summary>Changes the classes that the text names. The others stay.</summary>
    /// <returns>Null, and what is wrong with the text, in Redis's words.</returns>
    public (ClassLimits? Changed, string Problem) Change(string text)
    {
        var given = text.Length == 0 ? [] : text.Split(' ');
        if (given.Length % WordsPerClass != 0)
        {
            return (null, "Wrong number of arguments in buffer limit configuration.");
        }

        var limits = this;
        for (var i = 0; i < given.Length; i += WordsPerClass)
        {
            var name = given[i].ToLowerInvariant();
            if (name is not ("normal" or "slave" or "replica" or "pubsub"))
            {
                return (null, "Invalid client class specified in buffer limit configuration.");
            }

            if (!MemorySize.TryParse(given[i + 1], out var hard) || !MemorySize.TryParse(given[i + 2], out var soft)
                || !int.TryParse(given[i + 3], NumberStyles.None, CultureInfo.InvariantCulture, out var seconds))
            {
                return (null, "Error in hard, soft or soft_seconds setting in buffer limit configuration.");
            }

            var limit = new ClassLimit(hard, soft, seconds);
            limits = name == "normal" ? limits with { Normal = limit } : name == "pubsub" ? limits with { Subscriber = limit } : limits with { Replica = limit };
        }

        return (limits, "");
    }

    /// <summary>PERSISTED.</summary>
    public override string ToString() => $"normal {Normal} slave {Replica} pubsub {Subscriber}";
}
