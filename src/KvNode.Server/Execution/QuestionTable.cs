namespace KvNode.Server.Execution;

/// <summary>Finds the handler for another member's question. A question has no tag and no separator: <c>s</c> asks for the size of the store,
/// <c>scan progress</c> and 8 bytes for a cursor of SCAN, and 8 bytes alone for such a cursor too. So a new name of 8 letters would take questions
/// from SCAN, or lose its own, depending on the order of the rows. The table refuses rows that can match the same bytes, and their order means
/// nothing.</summary>
/// <remarks>Immutable; any thread.</remarks>
internal sealed class QuestionTable
{
    /// <exception cref="ArgumentException">Two rows can match the same bytes.</exception>
    public QuestionTable(params QuestionRow[] rows)
    {
        for (var i = 0; i < rows.Length; i++)
        {
            foreach (var earlier in rows.AsSpan(0, i))
            {
                if (earlier.Question.Overlaps(rows[i].Question))
                {
                    throw new ArgumentException($"the questions {earlier.Question} and {rows[i].Question} can have the same bytes", nameof(rows));
                }
            }
        }

        Rows = rows;
    }

    public IReadOnlyList<QuestionRow> Rows { get; }

    /// <returns>Empty for an unknown question, which a later release may ask.</returns>
    public byte[] Answer(ReadOnlySpan<byte> question)
    {
        foreach (var row in Rows)
        {
            if (row.Question.Matches(question))
            {
                return row.Answer(question[row.Question.Name.Length..]);
            }
        }

        return [];
    }
}

/// <param name="Answer">Takes the argument, which has the question's shape. Runs on a thread of the pool, also while the node starts or stops.</param>
internal sealed record QuestionRow(MemberQuestion Question, Func<ReadOnlySpan<byte>, byte[]> Answer);
