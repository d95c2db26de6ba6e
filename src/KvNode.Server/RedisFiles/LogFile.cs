using System.Text;

namespace KvNode.Server.RedisFiles;

/// <summary>Redis's <c>logfile</c>. As in Redis, each line opens the file anew, so logrotate needs no signal. Any thread.</summary>
internal sealed class LogFile(string path)
{
    private readonly Lock _lock = new();

    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Append(ReadOnlySpan<byte> lines)
    {
        lock (_lock)
        {
            try
            {
                using var file = PrivateFiles.Open(path, new FileStreamOptions { Mode = FileMode.Append, Access = FileAccess.Write, Share = FileShare.ReadWrite, BufferSize = 0 });
                file.Write(lines);
            }
            catch (UnauthorizedAccessException e)
            {
                throw new IOException(e.Message, e);
            }
        }
    }

    /// <summary>The message with which the process ends reaches this file too, because nobody sees the standard error of a daemon.</summary>
    public void CopyErrors() => Console.SetError(new ErrorCopy(this, Console.Error));

    private sealed class ErrorCopy(LogFile file, TextWriter errors) : TextWriter
    {
        public override Encoding Encoding => errors.Encoding;

        public override void Write(char value) => Write(value.ToString());

        public override void WriteLine(string? value) => Write(value + NewLine);

        public override void Write(string? value)
        {
            try
            {
                file.Append(Encoding.UTF8.GetBytes(value ?? ""));
            }
            catch (IOException)
            {
                // Standard error still gets it.
            }

            errors.Write(value);
        }
    }
}
