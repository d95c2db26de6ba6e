using System.Globalization;
using System.Text;
using KvNode.Native;

namespace KvNode;

/// <summary>The output of a tool, with one changing line of progress on a terminal. It erases that line before any output, and at its end.</summary>
/// <remarks>Write whole lines: the status would replace the beginning of one.</remarks>
public sealed class StatusWriter : TextWriter, IJobProgress
{
    /// <summary>The first requests of a job are much slower than the rest, so an earlier estimate would mislead.</summary>
    public const int EstimatedPercentMin = 5;

    private const string EraseLine = "\r\e[K";
    private const string WrapOff = "\e[?7l";
    private const string WrapOn = "\e[?7h";

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly TextWriter _output;
    private readonly TextWriter _terminal;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private volatile Func<string>? _status;
    private long _done;
    private long? _lastOutput;
    private bool _isDrawn;

    public StatusWriter(TextWriter output, TextWriter terminal, TimeProvider time)
        : base(CultureInfo.InvariantCulture)
    {
        _output = output;
        _terminal = terminal;
        _time = time;
        _timer = time.CreateTimer(_ => Draw(), state: null, Interval, Interval);
    }

    public override Encoding Encoding => _output.Encoding;

    /// <summary>The output goes to a terminal too, so it needs no progress lines of its own.</summary>
    public bool SharesTerminal { get; init; }

    /// <summary>A shell can move a running job there. The status would then erase the line that the user types.</summary>
    public Func<bool> IsInBackground { get; init; } = static () => false;

    /// <summary>Gives the tool standard output: as a <see cref="StatusWriter"/> in the foreground of a terminal, and otherwise as it is.</summary>
    /// <returns>The tool's exit code.</returns>
    public static int RunOnConsole(Func<TextWriter, int> tool)
    {
        if (Console.IsErrorRedirected || Libc.IsBackgroundJob || Environment.GetEnvironmentVariable("TERM") is "dumb")
        {
            return tool(Console.Out);
        }

        using var output = new StatusWriter(Console.Out, Console.Error, TimeProvider.System)
        {
            SharesTerminal = !Console.IsOutputRedirected,
            IsInBackground = static () => Libc.IsBackgroundJob,
        };
        return tool(output);
    }

    /// <param name="status">A timer calls it, without a lock.</param>
    public void Show(Func<string> status)
    {
        _status = status;
        Draw();
    }

    public void Begin(string title, string unit = "", long total = 0)
    {
        var began = _time.GetTimestamp();
        Note(0);
        Show(() => $"{title}: {Describe(unit, total, _time.GetElapsedTime(began))}");
    }

    public void Note(long done) => Volatile.Write(ref _done, done);

    public override void Write(char value) => Write(new string(value, 1));

    public override void Write(char[] buffer, int index, int count) => Write(new string(buffer, index, count));

    public override void WriteLine(string? value) => Write(value + NewLine);

    public override void Write(string? value)
    {
        lock (_lock)
        {
            Erase();
            _output.Write(value);
            _lastOutput = _time.GetTimestamp();
        }
    }

    public override void Flush() => _output.Flush();

    protected override void Dispose(bool disposing)
    {
        _timer.Dispose();
        lock (_lock)
        {
            _status = null;
            Erase();
        }

        base.Dispose(disposing);
    }

    private string Describe(string unit, long total, TimeSpan elapsed)
    {
        var done = Volatile.Read(ref _done);
        if (done >= total)
        {
            var amount = unit.Length == 0 ? "" : string.Create(FormatProvider, $"{done:n0} {unit}, ");
            return $"{amount}{(long)elapsed.TotalSeconds} s";
        }

        var progress = ByteProgress.After(elapsed, done, total);
        var estimate = progress is { Percent: >= EstimatedPercentMin, TimeLeft: { } left } ? $", about {(long)left.TotalSeconds} s left" : "";
        return string.Create(FormatProvider, $"{progress.Percent} % of {total:n0} {unit}{estimate}");
    }

    private void Draw()
    {
        var status = _status;
        var text = status?.Invoke();
        lock (_lock)
        {
            // Output may still be on its way to the same terminal, through a program such as tee.
            var isOutputRecent = _lastOutput is { } last && _time.GetElapsedTime(last) < Interval;
            if (text is not null && status == _status && !isOutputRecent)
            {
                // A wrapped line could not be erased.
                Send(EraseLine + WrapOff + text.ReplaceLineEndings(" ") + WrapOn);
                _isDrawn = true;
            }
        }
    }

    private void Erase()
    {
        if (_isDrawn)
        {
            Send(EraseLine);
            _isDrawn = false;
        }
    }

    private void Send(string text)
    {
        if (IsInBackground())
        {
            return;
        }

        try
        {
            _terminal.Write(text);
        }
        catch (IOException)
        {
            // A job outlives a terminal that has hung up.
        }
    }
}
