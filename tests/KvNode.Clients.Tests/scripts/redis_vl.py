"""RedisVL: its queries on hashes and on JSON, and its cache, message history and router."""
import sys
from unittest import TestCase

import redis
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import SearchIndex
from redisvl.query import AggregateHybridQuery, CountQuery, FilterQuery, TextQuery, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text
from redisvl.redis.utils import array_to_buffer
from redisvl.utils.vectorize import CustomVectorizer

from survive import eventually

client = redis.Redis("127.0.0.1", int(sys.argv[1]))
equal = TestCase().assertEqual

PETS = [
    {"name": "tom", "about": "a sleeping cat", "kind": "indoor", "age": 3, "home": "-0.13,51.51"},
    {"name": "rex", "about": "a loud dog that chases every cat", "kind": "out-door", "age": 7, "home": "-2.24,53.48"},
    {"name": "wanda", "about": "this fish never sleeps", "age": 9, "home": "2.35,48.86"},
]


def embed(text, **_):
    """Stands in for a model: a text's vector counts these words."""
    return [float(text.count(topic)) for topic in ("cat", "dog", "fish", "bird")]


def fill(storage, algorithm):
    index = SearchIndex.from_dict({
        "index": {"name": f"pets-{storage}", "prefix": f"pets-{storage}", "storage_type": storage},
        "fields": [
            {"name": "name", "type": "tag"},
            {"name": "about", "type": "text"},
            {"name": "kind", "type": "tag", "attrs": {"index_missing": True}},
            {"name": "age", "type": "numeric", "attrs": {"sortable": True}},
            {"name": "home", "type": "geo"},
            {"name": "vector", "type": "vector", "attrs": {"dims": 4, "algorithm": algorithm, "distance_metric": "cosine"}},
        ],
    }, redis_client=client)
    index.create()
    pack = list if storage == "json" else lambda vector: array_to_buffer(vector, "float32")
    index.load([{**pet, "vector": pack(embed(pet["about"]))} for pet in PETS], id_field="name")
    return index


def filters(index):
    for condition, names in [
        (Tag("kind") == ["indoor", "out-door"], ["tom", "rex"]),
        (Tag("kind") != "indoor", ["rex", "wanda"]),
        (Tag("kind").is_missing(), ["wanda"]),
        ((Num("age") > 7) | (Text("about") == "loud dog"), ["rex", "wanda"]),
        ((Num("age") != 9) & (Text("about") % "sleep"), ["tom"]),
        (Text("about") % "%fush%|*ases", ["rex", "wanda"]),
        (Geo("home") == GeoRadius(0, 51.5, 50, "km"), ["tom"]),
    ]:
        equal([pet["name"] for pet in index.query(FilterQuery(condition, sort_by="age"))], names, str(condition))
        equal(index.query(CountQuery(condition)), len(names))
    pages = index.paginate(FilterQuery(return_fields=["age"], sort_by="age"), page_size=2)
    equal([[pet["age"] for pet in page] for page in pages], [["3", "7"], ["9"]])


def rankings(index):
    def ranked(kind, score, *arguments, **options):
        return [(pet["name"], round(float(pet[score]), 3)) for pet in index.query(kind(*arguments, return_fields=["name"], **options))]

    cat, old = embed("cat"), Num("age") > 5
    equal(ranked(VectorQuery, "vector_distance", cat, "vector", num_results=2), [("tom", 0), ("rex", 0.293)])
    equal(ranked(VectorQuery, "vector_distance", cat, "vector", filter_expression=old), [("rex", 0.293), ("wanda", 1)])
    equal(ranked(VectorRangeQuery, "vector_distance", cat, "vector", distance_threshold=0.5, filter_expression=old), [("rex", 0.293)])

    # BM25 of texts with 2, 5 and 3 words. Without stopwords=None the library would download a list.
    equal(ranked(TextQuery, "score", "cat fish", "about", stopwords=None), [("wanda", 1.023), ("tom", 0.562), ("rex", 0.390)])
    equal(ranked(TextQuery, "score", "cat", {"about": 2.0}, filter_expression=old, stopwords=None), [("rex", 0.780)])
    equal(ranked(AggregateHybridQuery, "hybrid_score", "dog", "about", cat, "vector", stopwords=None), [("rex", 0.842), ("tom", 0.7), ("wanda", 0.35)])


def extensions():
    """At a second start, each of them compares its schema with FT.INFO."""
    shared = {"vectorizer": CustomVectorizer(embed), "redis_client": client}
    routes = [Route(name="land", references=["cat", "cat and dog"]), Route(name="water", references=["fish"])]
    return (SemanticCache("answers", ttl=3600, filterable_fields=[{"name": "user", "type": "tag"}], **shared),
            SemanticMessageHistory("chat", session_tag="ada-1", **shared),
            SemanticRouter("topics", routes, **shared))


def main():
    indexes = [fill("hash", "hnsw"), fill("json", "flat")]
    cache, history, _ = extensions()
    cache.store("what does a cat eat?", "mice", filters={"user": "ada"})
    for text in ("my cat", "my dog", "my bird"):
        history.add_message({"role": "user", "content": text})
    print("ready", flush=True)
    eventually(lambda: client.exists("new leader"))

    for index in indexes:
        equal(SearchIndex.from_existing(index.name, redis_client=client).schema.to_dict(), index.schema.to_dict())
        filters(index)
        rankings(index)
        equal(index.clear(), len(PETS))
        index.delete()
        assert not index.exists()

    cache, history, router = extensions()
    equal([hit["response"] for hit in cache.check("food for a cat", filter_expression=Tag("user") == "ada")], ["mice"])
    equal(cache.check("food for a cat", filter_expression=Tag("user") == "alan"), [])
    equal(cache.check("food for a dog"), [])
    equal(history.get_recent(top_k=2, as_text=True), ["my dog", "my bird"])
    equal(history.get_relevant("which dog?", as_text=True), ["my dog"])
    equal([router(text).name for text in ("a cat", "a fish", "a bird")], ["land", "water", None])


main()
