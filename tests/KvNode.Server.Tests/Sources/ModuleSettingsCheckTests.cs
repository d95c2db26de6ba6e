using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Transfer.ReplicaOf;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ModuleSettingsCheckTests
{
    private volatile ClusterSettings _source = ClusterSettings.Default;

    [Fact]
    public void ALaterChangeAtTheSourceShowsAfterAWriteAndEndsWithoutOne()
    {
        var problem = "unknown";
        var check = new ModuleSettingsCheck(_ => ServerModules.Of(_source), static () => [ServerModules.Of(ClusterSettings.Default)], text => problem = text) { PeriodMs = 0 };
        Assert.True(CommandTable.Default.TryFind("TS.ADD"u8, out var add));
        check.Note(add);
        Assert.Equal("", problem);

        _source = ModuleSettings.Find("ts-retention-policy")!.Change(ClusterSettings.Default, "9").Changed!;
        check.Note(add);
        PollUntil("ts-retention-policy is '9' at the source and '0' at the target; copied keys get the source's options, so this matters only after the cutover");
        _source = ClusterSettings.Default;
        PollUntil("");

        void PollUntil(string text) => SlotNode.WaitUntil(() =>
        {
            check.Poll();
            return problem == text;
        });
    }
}
