using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Search.Queries;
using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Indexes;

/// <summary>An index in FT.INFO and in the metrics. Any thread.</summary>
internal static class IndexReport
{
    private const int ShownKeyBytesMax = 128;

    /// <summary>node-redis 4 reads the pairs by position, so their order is that of RediSearch 2.4. The figures of its structures in memory are 0.</summary>
    public static void WriteInfo(RespWriter reply, IndexView index)
    {
        var schema = index.Schema;
        var state = index.State;
        var documents = new Matches(index, new Everything()).Count;
        var isBuilding = state.ReadyFields < schema.Fields.Length;
        var failure = new Packed(index.Get(Items.LastFailure));
        var failedKey = failure.HasMore ? failure.String().ToText() : "N/A";
        var reason = failure.HasMore ? failure.String().ToText() : "N/A";
        Map info =
        [
            ("index_name", schema.Name),
            ("index_options", schema.Noted),
            ("index_definition", DefinitionOf(schema)),
            ("attributes", Array.ConvertAll(schema.Fields, field => Describe(field, reply.Protocol))),
            ("num_docs", documents),
            ("max_doc_id", state.LastNumber),
            ("num_terms", 0L),
            ("num_records", index.Records),
            .. Zeros("inverted_sz_mb vector_index_sz_mb total_inverted_index_blocks offset_vectors_sz_mb doc_table_size_mb sortable_values_size_mb key_table_size_mb"),
            ("records_per_doc_avg", documents == 0 ? 0 : (double)index.Records / documents),
            .. Zeros("bytes_per_record_avg offsets_per_term_avg offset_bits_per_record_avg"),
            ("hash_indexing_failures", state.Failures),
            ("indexing", isBuilding ? 1L : 0L),
            ("percent_indexed", isBuilding ? 0.0 : 1.0),
            ("gc_stats", Zeros("bytes_collected total_ms_run total_cycles average_cycle_time_ms last_run_time_ms gc_numeric_trees_missed gc_blocks_denied")),
            ("cursor_stats", Pairs(("global_idle", 0L), ("global_total", 0L), ("index_capacity", (long)SearchLimits.CursorsMax), ("index_total", 0L))),
            .. schema.StopWords is null ? [] : Pairs(("stopwords_list", schema.StopWords)),
            ("Index Errors", Pairs(("indexing failures", state.Failures), ("last indexing error", reason), ("last indexing error key", failedKey))),
        ];
        Write(reply, info);
    }

    public static void WriteMetrics(MetricsText text, IFeatureHost host)
    {
        using var view = host.OpenView();
        var indexes = IndexCatalog.Names(view).ConvertAll(name => (Name: name, State: new IndexItems(view, name).State!.Value));
        if (indexes.Count > 0)
        {
            Gauge("kvnode_search_documents", "Documents in a search index.", static state => state.Documents);
            Gauge("kvnode_search_failures", "Keys that a search index leaves out, because they are too large or a field has the wrong form.", static state => state.Failures);
        }

        text.Begin("kvnode_search_last_failure", "gauge", "The same number, with the last key that the index has left out. Only indexes that leave out keys have it.");
        foreach (var (name, state) in indexes.Where(static index => index.State.Failures > 0))
        {
            var failure = new Packed(new IndexItems(view, name).Get(Items.LastFailure));
            var key = failure.HasMore ? failure.String() : default;
            var shown = MetricsText.Show(key[..Math.Min(key.Length, ShownKeyBytesMax)].ToArray());
            text.Add($"{MetricsText.Label("index", MetricsText.Show(name.ToBytes()))},{MetricsText.Label("key", shown)}", state.Failures);
        }

        void Gauge(string name, string meaning, Func<IndexState, long> value)
        {
            text.Begin(name, "gauge", meaning);
            indexes.ForEach(index => text.Add(MetricsText.Label("index", MetricsText.Show(index.Name.ToBytes())), value(index.State)));
        }
    }

    private static Map Pairs(params (string Name, object Value)[] pairs) => [.. pairs];

    private static Map Zeros(string names) => [.. names.Split(' ').Select(static name => (name, (object)0.0))];

    /// <summary>In Redis's order.</summary>
    private static Map DefinitionOf(Schema schema)
    {
        Map definition = [("key_type", schema.IsJson ? "JSON" : "HASH"), ("prefixes", schema.Prefixes)];
        if (schema.Filter is not null)
        {
            definition.Add(("filter", schema.Filter));
        }

        if (schema.Language != Language.English)
        {
            definition.Add(("default_language", schema.Language.Name));
        }

        definition.Add(("default_score", schema.Score));
        return definition;
    }

    private static object Describe(Field field, int protocol)
    {
        Map own = field switch
        {
            { Kind: FieldKind.Text } => [("WEIGHT", field.Weight)],
            { Kind: FieldKind.Tag } => [("SEPARATOR", $"{(char?)field.Separator}")],
            { Vector: { } form } => [.. form.Describe()],
            _ => [],
        };
        Map pairs = [("identifier", field.Source), ("attribute", field.Name), ("type", field.Kind.ToString().ToUpperInvariant()), .. own];
        if (protocol > 2)
        {
            pairs.Add(("flags", field.Flags));
            return pairs;
        }

        return (object[])[.. pairs.SelectMany(static pair => (object[])[pair.Name, pair.Value]), .. field.Flags];
    }

    private static void Write(RespWriter reply, object value)
    {
        switch (value)
        {
            case long integer:
                reply.Integer(integer);
                break;
            case double number:
                reply.Double(number);
                break;
            case object[] elements:
                reply.ArrayHeader(elements.Length);
                Array.ForEach(elements, element => Write(reply, element));
                break;
            case Map pairs:
                reply.MapHeader(pairs.Count);
                pairs.ForEach(pair => Array.ForEach([pair.Name, pair.Value], part => Write(reply, part)));
                break;
            default:
                reply.Bulk(value as byte[] ?? ((string)value).ToBytes());
                break;
        }
    }

    private sealed class Map : List<(string Name, object Value)>;
}
