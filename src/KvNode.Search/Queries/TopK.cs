namespace KvNode.Search.Queries;

/// <summary>Keeps the first so many elements by an order.</summary>
/// <param name="bytesOf">The memory of an element.</param>
internal sealed class TopK<T>(long most, Comparison<T> order, QueryBudget budget, Func<T, long> bytesOf)
{
    private const int HeapSteps = 4;

    private readonly PriorityQueue<bool, T> _worstFirst = new(Comparer<T>.Create((left, right) => order(right, left)));

    public bool IsFull => _worstFirst.Count >= most;

    public T Worst => _worstFirst.TryPeek(out _, out var worst) ? worst : default!;

    public void Offer(T element)
    {
        if (!IsFull)
        {
            budget.Spend(HeapSteps);
            budget.Hold(bytesOf(element));
            _worstFirst.Enqueue(element: false, element);
        }
        else if (most > 0 && order(element, Worst) < 0)
        {
            budget.Spend(HeapSteps);
            budget.Hold(bytesOf(element) - bytesOf(Worst));
            _ = _worstFirst.DequeueEnqueue(element: false, element);
        }
    }

    public List<T> Sorted()
    {
        var all = _worstFirst.UnorderedItems.Select(static pair => pair.Priority).ToList();
        all.Sort(order);
        return all;
    }
}
