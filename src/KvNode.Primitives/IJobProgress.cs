namespace KvNode;

/// <summary>Hears how far a long job is. One thread calls it.</summary>
public interface IJobProgress
{
    /// <summary>Begins the job's next step.</summary>
    /// <param name="title">Such as <c>verifying the log</c>.</param>
    /// <param name="unit">Empty: the step counts nothing.</param>
    /// <param name="total">In the unit; 0 if it is unknown.</param>
    void Begin(string title, string unit = "", long total = 0);

    /// <summary>Says how much of the step is done. It is cheap enough for each record.</summary>
    void Note(long done);
}
