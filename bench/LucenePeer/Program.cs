using System.Diagnostics;
using System.Globalization;
using Lucene.Net.Analysis.Core;
using Lucene.Net.Documents;
using Lucene.Net.Index;
using Lucene.Net.Search;
using Lucene.Net.Search.Similarities;
using Lucene.Net.Store;
using Lucene.Net.Util;

namespace KvNode.Bench.LucenePeer;

/// <summary>Indexes the output of <c>documents post</c> in a directory, and prints each row of texts.sh with its CPU µs, requests and matches.</summary>
internal static class Program
{
    private const int Results = 10;
    private static readonly TimeSpan QueryTime = TimeSpan.FromSeconds(2);

    private static void Main(string[] args)
    {
        using var directory = new MMapDirectory(args[0]);
        var began = Environment.CpuUsage.TotalTime;
        var documents = Index(directory);
        Print("write", began, documents, documents);

        using var reader = DirectoryReader.Open(directory);
        var searcher = new IndexSearcher(reader) { Similarity = new BM25Similarity() };
        var newest = new Sort(new SortField("created", SortFieldType.INT64, reverse: true));
        Measure("both", () => searcher.Search(Join(Occur.MUST, "word1", "word2"), Results));
        Measure("phrase", () => searcher.Search(new PhraseQuery { new Term("text", "word1"), new Term("text", "word2") }, Results));
        Measure("newest", () => searcher.Search(new MatchAllDocsQuery(), Results, newest));
        Measure("tag", () => searcher.Search(new TermQuery(new Term("color", "c1")), Results, newest));
        Measure("any", () => searcher.Search(Join(Occur.SHOULD, "word1", "word2", "word3"), Results));
    }

    private static int Index(MMapDirectory directory)
    {
        using var analyzer = new WhitespaceAnalyzer(LuceneVersion.LUCENE_48);
        using var writer = new IndexWriter(directory, new IndexWriterConfig(LuceneVersion.LUCENE_48, analyzer) { Similarity = new BM25Similarity() });
        while (Console.ReadLine() is not null)
        {
            // HSET key text TEXT color COLOR created NUMBER
            string[] words = [.. Enumerable.Range(0, 8).Select(static _ => ReadBulk())];
            writer.AddDocument(
            [
                new StringField("key", words[1], Field.Store.YES),
                new TextField("text", words[3], Field.Store.YES),
                new StringField("color", words[5], Field.Store.YES),
                new NumericDocValuesField("created", long.Parse(words[7], CultureInfo.InvariantCulture)),
            ]);
        }

        writer.Commit();
        return writer.NumDocs;
    }

    private static string ReadBulk()
    {
        _ = Console.ReadLine();
        return Console.ReadLine()!;
    }

    private static BooleanQuery Join(Occur occur, params string[] words)
    {
        var query = new BooleanQuery();
        foreach (var word in words)
        {
            query.Add(new TermQuery(new Term("text", word)), occur);
        }

        return query;
    }

    private static void Measure(string row, Func<TopDocs> search)
    {
        // The first run is for the JIT.
        _ = Repeat(search);
        var matches = search().TotalHits;
        var began = Environment.CpuUsage.TotalTime;
        Print(row, began, Repeat(search), matches);
    }

    private static int Repeat(Func<TopDocs> search)
    {
        var requests = 0;
        for (var watch = Stopwatch.StartNew(); watch.Elapsed < QueryTime; requests++)
        {
            _ = search();
        }

        return requests;
    }

    private static void Print(string row, TimeSpan began, int requests, int matches)
    {
        var spent = Environment.CpuUsage.TotalTime - began;
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{row} {spent.TotalMicroseconds:F0} {requests} {matches}"));
    }
}
