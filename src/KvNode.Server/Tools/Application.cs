using KvNode.Commands;
using KvNode.Protocol.Client;
using KvNode.Server.Configuration;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Server.RedisFiles;
using KvNode.Transfer.Sync.Tools;

namespace KvNode.Server.Tools;

/// <summary>Does what the arguments ask for and turns every ending into an exit code.</summary>
internal static class Application
{
    public static async Task<int> RunAsync(string[] arguments)
    {
        try
        {
            return await RunAsync(arguments, RestartSettings.Inherit());
        }
        catch (Exception failure) when (Failure.Of(failure) is { } known)
        {
            await Console.Error.WriteLineAsync(Journal.WithPriority(LogLevel.Error, $"kvnode: {known.Message}{Remedy.For(known.Message, failure)}"));
            return known.ExitCode;
        }
    }

    public static Invocation Parse(CommandLine line, string[] arguments)
    {
        if (arguments is [CliArguments.ShardsName, .. var words])
        {
            return ShardsCommand.Parse(line, words);
        }

        return line.Parse(arguments) switch
        {
            Invocation.Sync sync => new SyncCommand(sync.Environment).Read(sync.Words) switch
            {
                ({ } options, _) => new Invocation.Tool(() => SyncTool.Run(options)),
                (_, var problem) => Suggestions.Refuse(problem, arguments, line.Pages),
            },
            Invocation.Compare compare => new Invocation.Tool(() => Compare(compare)),
            var other => other,
        };
    }

    private static async Task<int> RunAsync(string[] arguments, RestartSettings kept)
    {
        var line = new CommandLine(Environment.GetEnvironmentVariable, kept.Files) { Variables = [.. Environment.GetEnvironmentVariables().Keys.Cast<string>()] };
        var words = RedisStandIn.ArgumentsOf(arguments);
        switch (RedisStandIn.VersionFor(arguments) is { } version ? new Invocation.Say(version + "\n") : Parse(line, words))
        {
            case Invocation.RunNode { Options.AsRedis: { } redis } when Daemon.IsWanted(redis):
                return await Daemon.StartAsync(line.Keep(words));
            case Invocation.RunNode run:
                var unknown = line.UnknownVariables(line.Variables);
                return await KvNodeHost.RunAsync(run.Options with { Line = line.Keep(words) }, kept, unknown);
            case Invocation.ParseSnapshot parse:
                using (var input = Console.OpenStandardInput())
                using (var output = Console.OpenStandardOutput())
                {
                    return ParseSnapshot.RunFile(parse.File, input, output, Console.Error, parse.Dialect, parse.Slots);
                }

            case Invocation.Check check:
                return StatusWriter.RunOnConsole(output => Check(check, output));
            case Invocation.Recover recover:
                return RecoverTool.Run(recover.DataDirectory, recover.LogDirectory, recover.Advertise, Console.Out);
            case Invocation.Salvage salvage:
                return StatusWriter.RunOnConsole(output => new SalvageTool(salvage, output).Run());
            case Invocation.Claim claim:
                return ClaimTool.Run(claim.DataDirectory, Console.Out);
            case Invocation.SetAside aside:
                return new SetAsideTool(aside, Console.Out).Run();
            case Invocation.Restore { Options.PutBack: { } order } undo:
                return StatusWriter.RunOnConsole(output => PutBackRun.Run(undo.Options, order, output));
            case Invocation.Restore restore:
                return StatusWriter.RunOnConsole(output => new RestoreTool(restore.Options, output).Run());
            case Invocation.ListLog list:
                using (var output = Console.OpenStandardOutput())
                using (var tool = new LogTool(list.Query, output, Console.Error))
                {
                    return tool.Run();
                }

            case Invocation.Backup { IsOfAllShards: true } backup:
                return StatusWriter.RunOnConsole(output => ShardsBackupTool.Run(backup.Server, backup.File, output));
            case Invocation.Backup backup:
                return StatusWriter.RunOnConsole(output => BackupTool.Run(backup.Server, backup.File, backup.IsOfOneShard, output));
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
                var command = (arguments is [HelpRequests.HelpName, ..] ? line.Pages.Node : line.Pages.OfLine(arguments)).Command;
                await Console.Error.WriteLineAsync(Journal.WithPriority(LogLevel.Error, $"kvnode: {refuse.Reason}\nTry '{command} --help'."));
                return ExitCodes.Usage;
            case var invocation:
                throw new InvalidOperationException($"no way to run {invocation.GetType().Name}");
        }
    }

    private static int Compare(Invocation.Compare compare)
    {
        var servers = CompareLogins.Complete(ServerAddress.Require(compare.First), ServerAddress.Require(compare.Second), compare.Password);
        return CompareTool.Run(servers.First, servers.Second, compare.IsOneMaster, Console.Out, Console.Error);
    }

    private static int Check(Invocation.Check check, TextWriter output)
    {
        if (!ArchiveCheck.IsMeant(check))
        {
            return CheckTool.Run(check.DataDirectory, check.LogDirectory, output);
        }

        using var tool = new ArchiveCheck(check, output);
        return tool.Run();
    }
}
