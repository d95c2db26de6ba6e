namespace KvNode.Native;

/// <summary>Renames. On Windows a virus scanner or an indexer opens each new file for a moment, and a rename fails meanwhile. So it is repeated there.</summary>
public static class Rename
{
    /// <summary>Windows renames nothing over a file that is open.</summary>
    public static bool ReplacesOpenFiles => !OperatingSystem.IsWindows();

    private const int AttemptsMax = 50;
    private const int PauseMilliseconds = 20;

    /// <summary>As <see cref="System.IO.File.Move(string, string, bool)"/>.</summary>
    public static void File(string source, string target, bool overwrite = false) => Repeat(() => System.IO.File.Move(source, target, overwrite));

    /// <summary>As <see cref="System.IO.Directory.Move"/>.</summary>
    public static void Directory(string source, string target) => Repeat(() => System.IO.Directory.Move(source, target));

    private static void Repeat(Action rename)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                rename();
                return;
            }
            catch (Exception e) when (OperatingSystem.IsWindows() && attempt < AttemptsMax && IsHeld(e))
            {
                Thread.Sleep(PauseMilliseconds);
            }
        }
    }

    private static bool IsHeld(Exception failure) =>
        failure is UnauthorizedAccessException || (failure is IOException error && SystemError.Of(error) is Linux.EAGAIN or Linux.EACCES);
}
