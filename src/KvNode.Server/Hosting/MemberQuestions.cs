using KvNode.Archive.Writing;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Replies;
using KvNode.Raft;
using KvNode.Search.Aggregates;
using KvNode.Search.Indexes;
using KvNode.Server.Admin;
using KvNode.Server.Configuration;
using KvNode.Server.Execution;
using KvNode.Server.Health;
using KvNode.Shards.Moves;
using KvNode.Shards.Moves.Room;
using KvNode.Shards.Overview;
using KvNode.Shards.Records;
using KvNode.Shards.Startup;
using KvNode.Storage;
using KvNode.Transfer.Mirrors;
using KvNode.Transfer.Sync;

namespace KvNode.Server.Hosting;

/// <summary>Lists every question that a member answers for another one. A new question adds one line here.</summary>
/// <remarks>Some facts are in no log, because they belong to one node: the free space of its disk, its connections, or where a SCAN that it began
/// goes on. Another member asks for them with <see cref="IConsensusEngine.AskHostAsync"/>. The class that knows the format of a question has its
/// <see cref="MemberQuestion"/>, because most askers are in lower projects. All questions share one space of bytes, so only a complete list lets
/// the <see cref="QuestionTable"/> refuse two that collide.</remarks>
internal static class MemberQuestions
{
    /// <summary>Every node answers these, also while it repairs its store.</summary>
    public static QuestionRow[] AboutNode(IConsensusEngine engine, Executor executor, MemberAddresses addresses, MemberProbes probes, EventExchange events, Func<byte[]> health)
    {
        var archiver = executor.State.Feature<ArchiveFeature>().Archiver;
        return
        [
            new(MemberDisk.Question, _ => probes.OwnDisk?.Encode() ?? []),
            new(MemberAddresses.Question, _ => addresses.Answer()),
            new(MemberCopies.Question, argument => MemberCopies.Answer(engine, argument)),
            new(LeaderLinks.Question, argument => LeaderLinks.Answer(engine, argument)),
            new(Archiver.Question, _ => archiver?.Status.Encode() ?? []),
            new(MemberSurvey.Question, _ => archiver?.AnswerSurvey() ?? []),
            new(MemberHealth.Question, _ => health()),
            new(EventExchange.Question, events.Answer),
        ];
    }

    public static QuestionRow[] AboutReplication(ReplicationWatch watch) => [new(ReplicationWatch.Question, watch.Answer)];

    /// <param name="control">Gives null until the node has recovered.</param>
    /// <param name="lines">Null: the node has no flags.</param>
    public static QuestionRow[] AboutState(
        Store store, Executor executor, StartupWatch startup, AutoCompaction compaction, Scrub scrub, RepairOrder repair, Func<INodeControl?> control, LineWatch? lines = null)
    {
        var state = executor.State;
        var archiver = state.Feature<ArchiveFeature>().Archiver;
        return
        [
            new(ScanCursors.Question, executor.Cursors.Answer),
            new(CursorPages.Question, state.Feature<SearchFeature>().Pages.Answer),
            new(ReadLog.Report, reads => ReadReports.Take(store, executor.Stats.KeyUses, reads)),
            new(MemberSize.Question, _ => MemberSize.Encode(store)),
            new(MemberSize.NamespaceQuestion, name => MemberSize.Encode(store, control()?.SizeLimits, name)),
            new(MemberCompaction.Question, _ => compaction.Answer().Encode()),
            new(StartupWatch.Question, _ => startup.Answer()),
            new(LineSurvey.Question, argument => lines?.Answer(argument) ?? []),
            new(MemberClients.Question, argument => MemberClients.Answer(control(), argument)),
            new(MemberLoads.Question, argument => MemberLoads.Answer(control(), argument)),
            new(PauseState.Question, argument => control()?.ClusterPause?.Answer(argument) ?? []),
            new(StepAnswer.VoteQuestion, scrub.Ranges.AnswerVote),
            new(StoreSource.Question, repair.AnswerSource),
            new(UsersNote.Question, repair.AnswerUsers),
            new(HashedRanges.KeysQuestion, scrub.Ranges.AnswerKeys),
            new(Scrubber.Question, scrub.Scrubber.Answer),
            new(MemberHealth.SnapshotQuestion, repair.AnswerSnapshot),
            new(ReportSender.Question, state.Feature<SubscribersFeature>().AnswerReport),
            new(HotKeyMessages.Question, state.Feature<HotKeysFeature>().Answer),
            new(UploadHandOver.Question, _ => archiver?.AnswerHandOver() ?? []),
            new(UploadRequest.Question, argument => UploadRequest.Answer(archiver, argument)),
            new(MirrorCalls.Question, state.Feature<MirrorsFeature>().Calls.Answer),
            new(SyncControl.Question, state.Feature<SyncFeature>().AnswerJob),
            new(MemberRoom.Question, state.Feature<MovesFeature>().AnswerRoom),
            new(MemberProgress.Question, _ => state.Feature<OverviewFeature>().AnswerProgress()),
            new(StartCheck.Question, _ => state.Feature<StartCheckFeature>().AnswerConfirmed()),
            new(MemberStanding.Question, _ => state.Feature<CopyCheckFeature>().AnswerStanding()),
        ];
    }
}
