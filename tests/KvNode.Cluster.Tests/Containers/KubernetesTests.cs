using System.Net;
using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>The chart under the real Helm and the real control plane, with <see cref="Kubelet"/>. tests/soak.sh runs the explicit tests.</summary>
[Collection<Timing>]
public sealed partial class KubernetesTests
{
    private const int KeysOfShards = 200;

    [Fact]
    public void TheClusterFormsHealsGrowsAndShrinksByItself()
    {
        using var release = new Release();
        release.Install("tls.enabled=true,stopDelaySeconds=1,settings.maxmemory=1000000000");
        var first = release.ExpectVoters(3);
        Assert.Equal("maxmemory\n1000000000", release.Cli(2, "CONFIG", "GET", "maxmemory"));
        Assert.Distinct(Enumerable.Range(0, 3).Select(pod => (release.Pod(pod).Machine[^1] - '0') / 2));
        ExpectRestrictedNamespace(release);
        ExpectMastersBehindTheBalancer(release, keys: 0);

        using var load = release.StartLoad();
        BusyMachine.RequireInTime(() =>
        {
            _ = load.TakeLongestWait();
            var leader = LeaderOf(release);
            Assert.All([leader, (leader + 1) % 3, (leader + 2) % 3], pod => release.Lose(pod, withVolume: true));
            var wait = load.TakeLongestWait();
            release.Note($"the longest wait of a client was {wait.TotalMilliseconds:F0} ms");
            return [new("the longest wait of a client", wait, TimeSpan.FromSeconds(2))];
        });
        var second = release.ExpectVoters(3);
        Assert.Empty(second.Intersect(first));

        var pods = Enumerable.Range(0, 3).Select(release.Pod).ToArray();
        release.Upgrade("members=5");
        var five = release.ExpectVoters(5);
        Assert.Distinct(Enumerable.Range(0, 5).Select(pod => release.Pod(pod).Machine));
        release.Until("a pod that is to go leads", () => Leads(release, 4) || release.Pod(0).Container!.Run("kvnode", "cli", "RAFT", "TRANSFER", five[4]).ExitCode == 0);
        release.Upgrade("members=3");
        var hook = release.Kubelet.History.Last(static pod => pod.Name.StartsWith("kvnode-members-before", StringComparison.Ordinal));
        Assert.All([3, 4], pod => Assert.Contains($"removing {Release.AddressOf(pod)}", hook.Log, StringComparison.Ordinal));
        Assert.Equal(second, release.ExpectVoters(3));
        Assert.Equal(5, release.Api.List($"{release.Kubelet.Core}/persistentvolumeclaims").Length);
        release.Upgrade("members=5");
        Assert.Equal(second, release.ExpectVoters(5).Intersect(five));
        Assert.Equal(pods, Enumerable.Range(0, 3).Select(release.Pod));

        release.Note($"{load.Stop()} writes were acknowledged");
        load.ExpectAllWrites();
        ExpectMetricsForPrometheus(release);
        ExpectBudgetOfOne(release);
        ExpectAllValuesToBeValid(release);
    }

    [Fact]
    public void ShardsAreInstalledAndAddedAndOneWithSlotsIsRemovedOnlyByDraining()
    {
        using var release = new Release();
        release.Install("shards=2,members=1,tls.enabled=true,stopDelaySeconds=0");
        ExpectShards(release, 8192, 8192);
        WriteKeys(release);
        RestartBothShards(release);
        var first = release.Pod(0);
        release.Upgrade("shards=3");
        Assert.Equal(KeysOfShards, ExpectShards(release, 5461, 5461, 5462));
        ExpectMastersBehindTheBalancer(release, KeysOfShards);
        Assert.Equal(1, release.TryHelm("upgrade", "kvnode", Helm.Chart, "--reuse-values", "--set", "shards=2").ExitCode);
        Assert.Contains("would stop shard 2, which has slots", release.Kubelet.History.Last().Log, StringComparison.Ordinal);
        Assert.Equal(3, release.Api.List($"/apis/apps/v1/namespaces/{Release.Space}/statefulsets").Length);
        release.Upgrade("shards=2,drain=true");
        Assert.Equal(KeysOfShards, ExpectShards(release, 8192, 8192));
        Assert.Same(first, release.Pod(0));
    }

    [Fact]
    public void AClusterThatIsHeldBelowTheMinimumLevelIsRefusedBeforeAPodStops()
    {
        using var api = new ControlPlane();
        const string Sets = $"/apis/apps/v1/namespaces/{Release.Space}/statefulsets";
        api.Create("/api/v1/namespaces", $"metadata: {{ name: {Release.Space} }}");
        foreach (var (hold, replicas, isRefused) in ((int, int, bool)[])[(6, 3, true), (6, 0, false), (7, 3, false)])
        {
            api.Create(Sets, $$"""
                metadata: { name: kvnode }
                spec:
                  replicas: {{replicas}}
                  selector: { matchLabels: { app: kvnode } }
                  template:
                    metadata: { labels: { app: kvnode } }
                    spec: { containers: [{ name: kvnode, image: kvnode, env: [{ name: KVNODE_HOLD_CLUSTER_LEVEL, value: "{{hold}}" }] }] }
                """);
            var result = Helm.Run(api.KubeConfig, ["template", "kvnode", Helm.Chart, "--namespace", Release.Space, "--dry-run=server", "--take-ownership"]);
            Assert.True((result.ExitCode != 0) == isRefused, result.Errors);
            Assert.Equal(isRefused, result.Errors.Contains("held at level 6", StringComparison.Ordinal));
            api.Delete($"{Sets}/kvnode");
        }
    }

    [Fact(Explicit = true)]
    public void OneClusterWithAnArchiveBecomesShardsThatAreRestoredAndDrained()
    {
        using var release = new Release();
        using var bucket = new S3Mock(address: release.Network.TestAddress);
        release.Api.Create($"{release.Kubelet.Core}/secrets", $"{{ metadata: {{ name: s3 }}, stringData: {{ AWS_ACCESS_KEY_ID: {S3Server.Key}, AWS_SECRET_ACCESS_KEY: {S3Server.Secret} }} }}");
        var values = $"stopDelaySeconds=0,backup.to={S3Mock.Location},backup.endpoint={bucket.Server.Endpoint},backup.credentialsSecret=s3";
        release.Install($"{values},members=2");
        release.Until("the archive has a backup", () => FreshArchive().IsMatch(release.Cli(0, "INFO", "persistence")));

        // The empty first shard restarts pod by pod, before the second one can meet it.
        release.Upgrade("shards=2");
        ExpectShards(release, 8192, 8192);
        WriteKeys(release);
        var written = DateTime.UtcNow;
        release.Until("both archives have the keys", () => (DateTime.UtcNow - written).TotalSeconds - 1 is var seconds
            && BackupAge().Matches(release.Cli(0, "CLUSTER", "OVERVIEW")).Count(age => long.Parse(age.Groups["ms"].Value) < 1000 * seconds) == 2);

        Uninstall(release, withVolumes: true);
        release.Install($"{values},shards=2,members=1,restore.from={S3Mock.Location}");
        Assert.Equal(KeysOfShards, ExpectShards(release, 8192, 8192));
        release.Upgrade("restore.from=");
        release.Upgrade("shards=1,drain=true,settings.cluster-mode=true");
        Assert.Equal(KeysOfShards, ExpectShards(release, 16384));

        // The hook finds a request that shards would refuse.
        Assert.Equal("0", release.Cli(0, "DEL", "a", "b"));
        Assert.Equal(1, release.TryHelm("upgrade", "kvnode", Helm.Chart, "--reuse-values", "--set", "shards=2").ExitCode);
        Assert.Contains("OBSTACLE requests", release.Kubelet.History.Last().Log, StringComparison.Ordinal);

        // The second shard comes back on its kept volumes.
        release.Upgrade("shards=2,accept={requests}");
        Assert.Equal(KeysOfShards, ExpectShards(release, 8192, 8192));
    }

    [Fact(Explicit = true)]
    public void TheHookCopesWithRestartsRollbacksAndALostMajority()
    {
        using var release = new Release();
        release.Install("stopDelaySeconds=1");
        var three = release.ExpectVoters(3);
        using var load = release.StartLoad();
        release.Upgrade("members=5");
        _ = release.ExpectVoters(5);

        // A removed node starts again before Helm stops its pod.
        release.Kubelet.BeforeCompletion = hook =>
        {
            release.Kubelet.BeforeCompletion = static _ => { };
            release.Until("the node knows of its removal", () => release.Cli(3, "INFO", "raft").Contains("raft_removed:1", StringComparison.Ordinal));
            release.Pod(3).Crash();
            release.Until("it votes again", () => release.Members().Count(static member => member.IsVoter) == 4);
        };
        release.RunHelm("rollback", "kvnode", "1");
        Assert.Equal(three, release.ExpectVoters(3));
        Assert.Contains($"removing {Release.AddressOf(3)}", release.Kubelet.History.Last().Log, StringComparison.Ordinal);

        // The upgrade fails behind the hook, because the size of a claim cannot change. The rollback brings the removed nodes back.
        release.Upgrade("members=5");
        _ = release.ExpectVoters(5);
        Assert.Equal(1, release.TryHelm("upgrade", "kvnode", Helm.Chart, "--reuse-values", "--set", "members=3,volume.size=20Gi").ExitCode);
        release.Until("both know of their removal", () => !release.Pod(3).IsReady && !release.Pod(4).IsReady);
        release.RunHelm("rollback", "kvnode", "4", "--wait");
        _ = release.ExpectVoters(5);

        // Without a majority the hook stops a shrinking, and no other upgrade.
        SetDown(release, isDown: true, 0, 1, 4);
        Assert.Equal(1, release.TryHelm("upgrade", "kvnode", Helm.Chart, "--reuse-values", "--set", "members=3,hookSeconds=8").ExitCode);
        Assert.Equal(5, release.Api.Get($"/apis/apps/v1/namespaces/{Release.Space}/statefulsets/kvnode").Number("spec.replicas"));
        release.RunHelm("upgrade", "kvnode", Helm.Chart, "--set", "members=5,stopDelaySeconds=1");

        // A node that was down never hears of its removal. Its volume is good for a later growth all the same.
        SetDown(release, isDown: false, 0, 1);
        release.Upgrade("members=3");
        Assert.Equal(three, release.ExpectVoters(3));
        release.Upgrade("members=5");
        _ = release.ExpectVoters(5);
        release.Upgrade("members=1");
        Assert.Equal(three[..1], release.ExpectVoters(1));
        _ = load.Stop();
        load.ExpectAllWrites();
    }

    [Fact(Explicit = true)]
    public void PasswordsRotateAndARollbackBringsNoneBack()
    {
        using var release = new Release();
        release.DefineOperatorKinds();
        release.Install("stopDelaySeconds=0,prometheus.monitor=true,auth.password=one");
        _ = release.ExpectVoters(3);
        var token = release.Secret("kvnode-prometheus", "token")!;
        ExpectMonitor(release, token);

        // The manual's rotation, and then a lost volume.
        Assert.Equal("OK", release.Cli(0, "CONFIG", "SET", "requirepass", "two"));
        release.Upgrade("auth.password=two,podAnnotations.restart=a");
        release.Lose(1, withVolume: true);
        ExpectOnly(release, "two");

        // Without a command.
        release.Upgrade("auth.password=three,podAnnotations.restart=b");
        ExpectOnly(release, "three");

        release.RunHelm("rollback", "kvnode", "2", "--wait");
        Assert.Equal("two", release.Secret("kvnode", "password"));
        release.Until("a pod names the way back in", () => release.Pod(0).Log.Contains("a password that the user has never had", StringComparison.Ordinal));
        ExpectOnly(release, "three");

        // The hook removes members only with a password that works.
        release.Upgrade("auth.password=four,podAnnotations.restart=c");
        ExpectOnly(release, "four");
        release.Upgrade("members=2");
        _ = release.ExpectVoters(2);
        Assert.Equal(token, release.Secret("kvnode-prometheus", "token"));
        ExpectMonitor(release, token);
    }

    [Fact(Explicit = true)]
    public void AllPodsGetCertificatesAndNewAddressesAndThenARestoreFromS3()
    {
        using var release = new Release();
        using var bucket = new S3Mock(address: release.Network.TestAddress);
        var secrets = $"{release.Kubelet.Core}/secrets";
        release.Api.Create(secrets, $"{{ metadata: {{ name: s3 }}, stringData: {{ AWS_ACCESS_KEY_ID: {S3Server.Key}, AWS_SECRET_ACCESS_KEY: {S3Server.Secret} }} }}");
        release.Api.Create(secrets, $"{{ metadata: {{ name: key }}, stringData: {{ key: {new string('a', 64)} }} }}");
        var values = $"tls.enabled=true,backup.to={S3Mock.Location},backup.endpoint={bucket.Server.Endpoint},backup.credentialsSecret=s3,backup.keySecret=key";
        var restore = $"{values},members=1,restore.from={S3Mock.Location}";
        release.Install($"{values},tls.enabled=false");
        var ids = release.ExpectVoters(3);
        using var load = release.StartLoad();
        var writes = load.Stop();

        // Nodes with and without certificates do not talk, so all pods must go at once.
        var plain = Enumerable.Range(0, 3).Select(release.Pod).ToArray();
        release.RunHelm("upgrade", "kvnode", Helm.Chart, "--set", values);
        release.Api.Delete($"{release.Kubelet.Core}/pods?labelSelector=app%3Dkvnode");
        release.Until("three new pods have certificates", () => plain.All(pod => release.Kubelet[pod.Name].Container?.Variables.ContainsKey("KVNODE_TLS_CA") == true && pod.Work.IsCompleted));
        Assert.Equal(ids, release.ExpectVoters(3));

        // The password and the volumes outlive the release.
        Uninstall(release, withVolumes: false);
        Assert.Contains("needs new volumes", release.TryHelm("install", "kvnode", Helm.Chart, "--set", restore).Errors, StringComparison.Ordinal);
        release.Install(values);
        Assert.Equal(ids, release.ExpectVoters(3));
        var authority = release.Secret("kvnode-tls", "ca.crt");
        release.Upgrade("tls.extraNames={cache.example}");
        Assert.Equal(authority, release.Secret("kvnode-tls", "ca.crt"));
        release.Until("the archive has a backup", () => FreshArchive().IsMatch(release.Cli(0, "INFO", "persistence")));
        Assert.Equal("OK", release.Cli(0, "SET", "last", "write"));
        release.Until("the archive has the last write", () => release.Pod(0).Container!.Run("kvnode", "log", S3Mock.Location).Text.Contains("last", StringComparison.Ordinal));

        Uninstall(release, withVolumes: true);
        var old = release.Pod(0);
        release.RunHelm("install", "kvnode", Helm.Chart, "--set", values);
        release.Until("the first pod waits for a restore", () =>
            release.Pod(0) != old && Probe.Get(new Uri($"https://{release.Pod(0).Sandbox.Address}:7379/readyz"), Patience.Limit) is (503, var text) && text.Contains("restore", StringComparison.Ordinal));
        Uninstall(release, withVolumes: true);
        release.Install(restore);
        release.Lose(0, withVolume: false);
        release.Upgrade("members=3,restore.from=");
        Assert.Empty(release.ExpectVoters(3).Intersect(ids));
        Assert.Equal("write", release.Cli(2, "GET", "last"));
        Assert.Equal($"{writes + 1}", release.Cli(2, "DBSIZE"));
    }

    private static void ExpectMastersBehindTheBalancer(Release release, int keys)
    {
        release.Until("the balancer has all pods", () => release.Kubelet.EndpointsOf("kvnode-balancer").Length == 3);
        foreach (var address in release.Kubelet.EndpointsOf("kvnode-balancer"))
        {
            using var client = release.Connector("kvnode-balancer", podPort: 4921)(address);
            Assert.Equal("master", client.Call("ROLE")[0].Text);
            Assert.Equal(keys, client.Call("KEYS", "key:*").Count);
        }
    }

    /// <summary>Waits until <c>kvnode shards</c> in a pod shows these numbers of slots, no move, and no warning except the one about two voters.</summary>
    /// <returns>The keys of all shards.</returns>
    private static int ExpectShards(Release release, params int[] slots)
    {
        string[][] rows = [];
        release.Until($"the shards have {string.Join(", ", slots)} slots", () =>
        {
            var (code, text) = release.Pod(0).Container!.Run("kvnode", "shards");
            var tables = text.Split("\n\n");

            // The tables of shards and members come first. Moves and warnings follow.
            var isCalm = tables.Skip(2).SelectMany(static table => table.Split('\n', StringSplitOptions.RemoveEmptyEntries))
                .All(static line => line.EndsWith("has two voters that answer, so it can lose no member", StringComparison.Ordinal));
            rows = [.. tables[0].Split('\n').Skip(1).Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))];
            return code == 0 && isCalm && rows.Select(static row => int.Parse(row[6])).Order().SequenceEqual(slots);
        });
        return rows.Sum(static row => int.Parse(row[3]));
    }

    /// <summary>No pod is ready before another shard has answered it, so pods that are not ready must reach each other.</summary>
    private static void RestartBothShards(Release release)
    {
        var (first, second) = (release.Pod(0), release.Kubelet["kvnode-s1-0"]);
        second.IsHeld = true;
        second.Crash();
        first.Crash();
        release.Until("the first shard waits", () => first.Log.Contains("until another one confirms", StringComparison.Ordinal) && !first.IsReady && !second.IsReady);
        second.IsHeld = false;
        release.Until("both shards are ready", () => first.IsReady && second.IsReady);
    }

    /// <summary>Each key goes to the pods behind the Service in turn, until one takes it.</summary>
    private static void WriteKeys(Release release)
    {
        var (connect, left) = (release.Connector(), Enumerable.Range(0, KeysOfShards).ToList());
        release.Until("all keys are written", () =>
        {
            foreach (var address in release.Kubelet.EndpointsOf("kvnode-clients"))
            {
                using var client = connect(address);
                _ = left.RemoveAll(key => client.Text("SET", $"key:{key}", "x") == "+OK");
            }

            return left.Count == 0;
        });
    }

    private static bool Leads(Release release, int pod) => release.Cli(pod, "ROLE").StartsWith("master", StringComparison.Ordinal);

    private static int LeaderOf(Release release)
    {
        var leader = -1;
        release.Until("a pod leads", () => (leader = Array.FindIndex([0, 1, 2], pod => Leads(release, pod))) >= 0);
        return leader;
    }

    private static void ExpectRestrictedNamespace(Release release)
    {
        var (status, text) = release.Api.Send(HttpMethod.Post, $"{release.Kubelet.Core}/pods?dryRun=All", "{ metadata: { name: plain }, spec: { containers: [{ name: a, image: a }] } }");
        Assert.Equal(HttpStatusCode.Forbidden, status);
        Assert.Contains("restricted", text, StringComparison.Ordinal);
    }

    private static bool Runs(Release release, string user, string password, params string[] command) =>
        release.Pod(0).Container!.Run(["env", $"REDISCLI_AUTH={password}", "kvnode", "cli", "--user", user, .. command]).ExitCode == 0;

    private static void ExpectOnly(Release release, string password)
    {
        release.Until($"the password is {password}", () => Runs(release, "default", password, "DBSIZE"));
        Assert.Equal([password], ((string[])["one", "two", "three", "four"]).Where(each => Runs(release, "default", each, "DBSIZE")), StringComparer.Ordinal);
    }

    private static void ExpectMonitor(Release release, string token)
    {
        Assert.Equal(200, Probe.Get(new Uri($"http://{release.Pod(1).Sandbox.Address}:7379/metrics"), Patience.Limit, token).Status);
        Assert.False(Runs(release, token.Split(':')[0], token.Split(':')[1], "DBSIZE"));
    }

    private static void ExpectMetricsForPrometheus(Release release) => release.Until("a scrape with the password says that two members may fail", () =>
        Probe.Get(new Uri($"https://{release.Pod(1).Sandbox.Address}:7379/metrics"), Patience.Limit, release.Secret("kvnode", "password"))
            .Text.Contains("\nkvnode_raft_failure_tolerance 2\n", StringComparison.Ordinal));

    private static void ExpectAllValuesToBeValid(Release release)
    {
        release.DefineOperatorKinds();
        release.RunHelm("install", "all", Helm.Chart, "--values", Path.Combine(Repository.Root, "tests/KvNode.Cluster.Tests/Containers/all-values.yaml"));
        var pod = release.Api.Get($"/apis/apps/v1/namespaces/{Release.Space}/statefulsets/all").At("spec.template.spec");
        var node = pod.List("containers")[0];
        Assert.Null(pod.At("securityContext.runAsUser"));
        Assert.Equal(("4Gi", "4Gi", "2"), (node.Text("resources.requests.memory"), node.Text("resources.limits.memory"), node.Text("resources.limits.cpu")));
        Assert.Equal("20000000000", node.List("env").Single(static variable => variable.Text("name") == "KVNODE_MAXMEMORY").Text("value"));
    }

    private static void ExpectBudgetOfOne(Release release)
    {
        // Without a kubelet the evicted pod never comes back.
        release.Kubelet.Dispose();
        release.Until("one pod may be evicted", () => Evict(0) == HttpStatusCode.Created);
        Assert.Equal(HttpStatusCode.TooManyRequests, Evict(1));

        HttpStatusCode Evict(int pod) =>
            release.Api.Send(HttpMethod.Post, $"{release.Kubelet.Core}/pods/kvnode-{pod}/eviction", $"{{ apiVersion: policy/v1, kind: Eviction, metadata: {{ name: kvnode-{pod} }} }}").Status;
    }

    private static void SetDown(Release release, bool isDown, params int[] pods)
    {
        foreach (var pod in pods.Select(release.Pod))
        {
            pod.IsHeld = isDown;
            if (isDown)
            {
                pod.Crash();
            }
        }

        release.Until("the probes have seen it", () => pods.All(pod => release.Pod(pod).IsReady != isDown));
    }

    private static void Uninstall(Release release, bool withVolumes)
    {
        release.RunHelm("uninstall", "kvnode");
        release.Until("all pods are gone", () => release.Api.List($"{release.Kubelet.Core}/pods").Length == 0);
        if (withVolumes)
        {
            release.Api.Delete($"{release.Kubelet.Core}/persistentvolumeclaims");
        }
    }

    [GeneratedRegex("archive_last_backup_time:[1-9]")]
    private static partial Regex FreshArchive();

    [GeneratedRegex(@"backup-age-ms\n(?<ms>\d+)")]
    private static partial Regex BackupAge();
}
