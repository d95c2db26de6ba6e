using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>One reason for which a session cannot go on at once. A pass never waits, because it holds views and its lane's open batch, and runs on
/// a thread that serves other clients. So the code that finds such a reason ends the pass and hands a wait to the session. During CLIENT PAUSE, for
/// example, <see cref="PauseCheck"/> calls <see cref="Pass.Hold"/> with a SET. The session awaits <see cref="WaitAsync"/>, and its next pass begins with
/// <see cref="Resume"/>. The session knows no particular reason, so a new one changes nothing there.</summary>
/// <remarks>All sessions share the one instance of a wait, so it has no fields. The client's rights are checked again after each wait: a held command
/// passes the gate anew, and the <see cref="Dispatcher"/> checks one that was admitted already.</remarks>
internal interface IWait
{
    /// <summary>True: the wait begins when the client has taken all its earlier replies. False is for a short wait in the middle of a pipeline, which must
    /// not cost that pipeline a round trip. The reads behind a short wait also keep the outcome of their last read barrier, even an error.</summary>
    bool FollowsReplies => true;

    /// <summary>True: the client expects to see the writes that others make during the wait. Its pipelined reads share one read barrier, which is older
    /// than these writes, so the session drops that <see cref="SharedBarrier"/>.</summary>
    bool EndsBarrier { get; }

    /// <summary>Completes when it is worth trying again. The wait must have a time limit, or end with <c>session.Info.Ended</c>.</summary>
    ValueTask WaitAsync(Session session);

    /// <summary>Goes on with the command that was held for this wait. Most commands start over, as if they had just come.</summary>
    Turn Resume(ref Pass pass, CommandArgs args) => RareChecks.RunAgain(ref pass, args, this);
}
