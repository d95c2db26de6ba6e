namespace KvNode.Server.Hosting;

/// <summary>A container may run the program as a user that has neither <c>HOME</c> nor a line in /etc/passwd.</summary>
internal static class HomeDirectory
{
    /// <summary>.NET checks no certificate until it knows the home directory, where it looks for stores. The directory need not exist.</summary>
    public static void NameIfUnknown()
    {
        if (string.IsNullOrEmpty(Environment.GetEnvironmentVariable("HOME"))
            && Environment.GetFolderPath(Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify) is "" or "/")
        {
            Environment.SetEnvironmentVariable("HOME", "/nonexistent");
        }
    }
}
