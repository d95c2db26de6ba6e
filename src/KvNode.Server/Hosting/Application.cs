using KvNode.Commands;

namespace KvNode.Server.Hosting;

/// <summary>Does what the arguments ask for and turns every ending into an exit code.</summary>
internal static class Application
{
    public static async Task<int> RunAsync(string[] arguments)
    {
        try
        {
            var line = new CommandLine(Environment.GetEnvironmentVariable);
            return await RunAsync(arguments is [ShardsCommand.Name, .. var words] ? ShardsCommand.Parse(line, words) : line.Parse(arguments), line);
        }
        catch (Exception failure) when (Failure.Of(failure) is { } known)
        {
            await Console.Error.WriteLineAsync(Journal.WithPriority(LogLevel.Error, $"kvnode: {known.Message}{Remedy.For(known.Message)}"));
            return known.ExitCode;
        }
    }

    private static async Task<int> RunAsync(Invocation invocation, CommandLine line)
    {
        switch (invocation)
        {
            case Invocation.RunNode run:
                return await KvNodeHost.RunAsync(run.Options, line.UnknownVariables(Environment.GetEnvironmentVariables().Keys.Cast<string>()));
            case Invocation.ParseSnapshot parse:
                using (var input = Console.OpenStandardInput())
                using (var output = Console.OpenStandardOutput())
                {
                    return ParseSnapshot.RunFile(parse.File, input, output, Console.Error, parse.Dialect, parse.Slots);
                }

            case Invocation.Check check when ArchiveCheck.IsMeant(check):
                using (var tool = new ArchiveCheck(check, Console.Out))
                {
                    return tool.Run();
                }

            case Invocation.Check check:
                return CheckTool.Run(check.DataDirectory, check.LogDirectory, Console.Out);
            case Invocation.Recover recover:
                return RecoverTool.Run(recover.DataDirectory, recover.LogDirectory, recover.Advertise, Console.Out);
            case Invocation.Restore restore:
                return new RestoreTool(restore.Options, Console.Out).Run();
            case Invocation.ListLog list:
                using (var output = Console.OpenStandardOutput())
                using (var tool = new LogTool(list.Query, output, Console.Error))
                {
                    return tool.Run();
                }

            case Invocation.Backup backup:
                return backup.IsOfAllShards ? ShardsBackupTool.Run(backup.Server, backup.File, Console.Out) : BackupTool.Run(backup.Server, backup.File, Console.Out);
            case Invocation.Cli cli:
                return await CliTool.RunAsync(cli, Console.OpenStandardOutput(), Console.OpenStandardError());
            case Invocation.Tool other:
                return other.Run();
            case Invocation.MoveSlots move:
                using (var tool = new MoveTool(move.Source, move.Target, move.Password, Console.Out))
                {
                    return tool.Run();
                }

            case Invocation.Say say:
                await Console.Out.WriteAsync(say.Text);
                return ExitCodes.Ok;
            case Invocation.Refuse refuse:
                await Console.Error.WriteLineAsync(Journal.WithPriority(LogLevel.Error, $"kvnode: {refuse.Reason}{Remedy.For(refuse.Reason)}\nTry 'kvnode --help'."));
                return ExitCodes.Usage;
            default:
                throw new InvalidOperationException($"no way to run {invocation.GetType().Name}");
        }
    }
}
