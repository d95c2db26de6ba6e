namespace KvNode.Server.Hosting;

/// <summary>At its first output .NET switches the terminal to application keypad mode, and never back. It cannot if it does not know the terminal's type.</summary>
internal static class Keypad
{
    public static void LeaveAlone()
    {
        // StatusWriter looks for this type, which has no such mode.
        if (Environment.GetEnvironmentVariable("TERM") is not "dumb")
        {
            Environment.SetEnvironmentVariable("TERM", null);
        }
    }
}
