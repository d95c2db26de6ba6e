using KvNode.Server.Options;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A folder in which a test writes a file for <c>--config</c>, and reads it as the program does.</summary>
internal sealed class ConfigFolder : IDisposable
{
    private readonly TempDirectory _directory = new("config");

    public string Path => _directory.Path;

    public string ConfigPath => Sub("kvnode.conf");

    public string Sub(string name) => _directory.Sub(name);

    public void Dispose() => _directory.Dispose();

    /// <param name="text">Each <c>@DIR</c> in it becomes the folder.</param>
    public void Write(string name, string text)
    {
        _ = Directory.CreateDirectory(System.IO.Path.GetDirectoryName(Sub(name))!);
        File.WriteAllText(Sub(name), text.Replace("@DIR", Path, StringComparison.Ordinal));
    }

    public Invocation Parse(params string[] arguments) => new CommandLine(static _ => null).Parse(["--config", ConfigPath, .. arguments]);

    public Options.NodeOptions Options(string text, params string[] arguments)
    {
        Write("kvnode.conf", text);
        var invocation = Parse(arguments);
        Assert.Null((invocation as Invocation.Refuse)?.Reason);
        return Assert.IsType<Invocation.RunNode>(invocation).Options;
    }

    public string Refusal(string text, params string[] arguments)
    {
        Write("kvnode.conf", text);
        return Assert.IsType<Invocation.Refuse>(Parse(arguments)).Reason;
    }
}
