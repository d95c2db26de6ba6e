"""RedisVL's hybrid queries, scorers and semantic cache on documents in three languages, and workers that start as those of mem0 do."""
import sys
import zlib
from concurrent.futures import ThreadPoolExecutor
from unittest import TestCase

import numpy
import redis
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.index import SearchIndex
from redisvl.query import AggregateHybridQuery, HybridQuery, TextQuery, VectorQuery
from redisvl.query.filter import Tag
from redisvl.utils.vectorize import CustomVectorizer

from survive import eventually

client = redis.Redis("127.0.0.1", int(sys.argv[1]))
EACH = -(-int(sys.argv[2]) // 3)
DIMENSIONS = 384
equal = TestCase().assertEqual

# A query, the sentence that it finds, and other sentences.
LANGUAGES = {
    "german": ("haus", "Die „Häuser“ am See", ["Kinder lesen Bücher", "Eine Katze schläft im Garten"]),
    "french": ("journal", "Les journaux du matin", ["Les chevaux mangent", "L’enfant joue dans le jardin"]),
    "chinese": ("法律", "我们在北京学习法律。", ["今天天气很好。", "他喜欢法国的音乐和旋律。"]),
}
SCORERS = ["BM25STD", "BM25STD.NORM", "BM25STD.TANH", "BM25", "TFIDF", "TFIDF.DOCNORM", "DISMAX", "DOCSCORE"]

# These documents have the sentence, and the first has it twice. A document's user is its number modulo 4.
FOUND = [41, 5, 22, 63]


def text_of(language, number):
    _, sentence, others = LANGUAGES[language]
    if number not in FOUND:
        return f"{others[number % 2]} {number}"
    return f"{sentence} {sentence if number == FOUND[0] else ''} {number}"


def embed(text, **_):
    """Stands in for a model: the texts form 50 topics, and a question mark moves a text a little."""
    seed = zlib.crc32(text.rstrip("?").encode())
    topic, own = (numpy.random.default_rng(part).standard_normal(DIMENSIONS) for part in (seed % 50, seed))
    return (topic + own + 0.1 * text.endswith("?")).tolist()


def index_of(language):
    return SearchIndex.from_dict({
        "index": {"name": language, "prefix": f"{language}:"},
        "fields": [
            {"name": "user", "type": "tag"},
            {"name": "text", "type": "text"},
            {"name": "vector", "type": "vector", "attrs": {"dims": DIMENSIONS, "algorithm": "flat" if language == "chinese" else "hnsw", "distance_metric": "cosine"}},
        ],
    }, redis_client=client)


def open_cache():
    return SemanticCache("cache", vectorizer=CustomVectorizer(embed), filterable_fields=[{"name": "language", "type": "tag"}], redis_client=client)


def fill(language, cache):
    client.config_set("search-default-language", language)
    index = index_of(language)
    index.create()
    texts = [text_of(language, number) for number in range(EACH)]
    index.load(({"number": number, "user": f"u-{number % 4}", "text": text, "vector": numpy.float32(embed(text)).tobytes()} for number, text in enumerate(texts)),
               id_field="number")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: cache.store(texts[number], str(number), filters={"language": language}), range(EACH)))


def numbers(index, kind, *arguments, **options):
    """Without stopwords=None the library would download a list."""
    return [int(row["number"]) for row in index.query(kind(*arguments, return_fields=["number"], stopwords=None, **options))]


def query(language, cache):
    index = index_of(language)
    word = LANGUAGES[language][0]
    both = (word, "text", embed(text_of(language, 22) + "?"), "vector")
    for scorer in SCORERS:
        found = numbers(index, TextQuery, word, "text", text_scorer=scorer)
        equal(sorted(found), sorted(FOUND), scorer)
        assert found[0] == FOUND[0] or scorer in ("TFIDF", "DOCSCORE"), (scorer, found)
        assert 22 in numbers(index, HybridQuery, *both, text_scorer=scorer), scorer
        assert 22 in numbers(index, AggregateHybridQuery, *both, text_scorer=scorer), scorer

    equal(numbers(index, HybridQuery, *both)[0], 22)
    equal(numbers(index, AggregateHybridQuery, *both)[0], 22)
    near = {"vector_search_method": "RANGE", "range_radius": 0.1, "combination_method": "RRF", "num_results": 4}
    equal(numbers(index, HybridQuery, *both, **near), [22, 41, 5, 63])
    equal(numbers(index, HybridQuery, *both, **near, filter_expression=Tag("user") == "u-1")[:2], [41, 5])

    rows = index.query(HybridQuery(*both, vector_search_method="KNN", combination_method="LINEAR", linear_alpha=0.1, stopwords=None, return_fields=["text"],
                                   yield_text_score_as="words", yield_vsim_score_as="meaning", yield_combined_score_as="score"))
    equal((len(rows), rows[0]["text"]), (10, text_of(language, 22)))
    for row in rows:
        assert numpy.isclose(float(row["score"]), 0.1 * float(row.get("words", 0)) + 0.9 * float(row.get("meaning", 0))), row

    for number in range(0, EACH, EACH // 10):
        question = text_of(language, number) + "?"
        equal([hit["response"] for hit in cache.check(question)], [str(number)])
        equal(cache.check(question, filter_expression=Tag("language") != language), [])
    equal(cache.check(word), [])


def restart_workers(language):
    """Each worker of mem0 drops and creates the index at its start. The others ask for a user's memories meanwhile."""
    memories = VectorQuery(embed(text_of(language, 22)), "vector", ["number"], filter_expression=Tag("user") == "u-2", num_results=1)
    with ThreadPoolExecutor(5) as pool:
        for _ in range(2):
            start = pool.submit(index_of(language).create, overwrite=True)
            eventually(lambda: start.done() or int(client.ft(language).info()["indexing"]))
            equal(list(pool.map(lambda _: index_of(language).query(memories)[0]["number"], range(4))), ["22"] * 4)
            start.result()


def main():
    cache = open_cache()
    for language in LANGUAGES:
        fill(language, cache)
    print("ready", flush=True)
    eventually(lambda: client.exists("new leader"))
    restart_workers("chinese")
    for language in LANGUAGES:
        query(language, open_cache())


main()
