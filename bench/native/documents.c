// Documents and queries for search.sh and texts.sh. A document follows from its number, so every server gets the same ones.
//
//   documents KIND FIRST COUNT   HSETs for redis-cli --pipe. KIND is small, post or vector
//   documents knn 0 COUNT        KNN queries for ten keys, one in a line, for redis-cli
//   documents truth COUNT TOTAL  "query key" for the ten nearest of each of these queries among TOTAL vectors, by cosine
//
// A vector is the sum of four random ones: a half of one that all have, one of 30 topics, one of CLUSTERS (1000) centers, and its own.
#pragma GCC optimize("O3", "fast-math")
#include "load.h"
#include <math.h>

enum { DIMENSIONS = 768, TOPICS = 30, VOCABULARY = 50000, NEAREST = 10, FIRST_QUERY = 1 << 30 };

static long clusters;
static float (*centers)[DIMENSIONS];

static void seed(uint64_t number) {
    random_state = number;
    random_state = draw();
}

static void add_random(float *vector, uint64_t number, float weight) {
    seed(number);
    for (int i = 0; i < DIMENSIONS; i += 2) {
        uint64_t bits = draw();
        vector[i] += weight * ((int16_t)bits + (int16_t)(bits >> 16)) / 32768;
        vector[i + 1] += weight * ((int16_t)(bits >> 32) + (int16_t)(bits >> 48)) / 32768;
    }
}

static void make_vector(float *vector, long number) {
    seed(number);
    memcpy(vector, centers[draw() % clusters], sizeof *centers);
    add_random(vector, number, 1);
}

// Distinct words, whose frequencies follow Zipf's law.
static int make_words(char *text, long number, int count) {
    static long last_used[VOCABULARY + 1];
    int length = 0;
    while (count > 0) {
        int word = pow(VOCABULARY, (draw() >> 11) * 0x1p-53);
        if (last_used[word] == number + 1) continue;
        last_used[word] = number + 1;
        length += sprintf(text + length, "word%d ", word);
        count--;
    }
    return length;
}

static void print_pair(const char *name, const void *value, int bytes) {
    printf("$%zu\r\n%s\r\n$%d\r\n", strlen(name), name, bytes);
    fwrite(value, 1, bytes, stdout);
    fputs("\r\n", stdout);
}

static void print_document(char kind, long number) {
    char text[2048];
    float vector[DIMENSIONS];
    seed(number);
    printf("*%d\r\n", kind == 's' ? 10 : kind == 'p' ? 8 : 4);
    print_pair("HSET", text, sprintf(text, "doc:%012ld", number));
    if (kind == 'v') {
        make_vector(vector, number);
        print_pair("v", vector, sizeof vector);
    }
    if (kind == 'p') {
        print_pair("text", text, make_words(text, number, 100));
        print_pair("color", text, sprintf(text, "c%d", (int)(draw() % 2)));
        print_pair("created", text, sprintf(text, "%ld", number));
    }
    if (kind == 's') {
        // Ten documents, 5,000 apart, have the same owner.
        print_pair("owner", text, sprintf(text, "u%012ld", number / 50000 * 5000 + number % 5000));
        print_pair("color", text, sprintf(text, "c%d", (int)(draw() % 20)));
        print_pair("price", text, sprintf(text, "%d", (int)(draw() % 10000)));
        print_pair("created", text, sprintf(text, "%ld", number));
    }
}

static void print_query(long number) {
    float vector[DIMENSIONS];
    make_vector(vector, FIRST_QUERY + number);
    printf("FT.SEARCH docs \"*=>[KNN %d @v $q]\" NOCONTENT DIALECT 2 PARAMS 2 q \"", NEAREST);
    for (size_t i = 0; i < sizeof vector; i++) printf("\\x%02x", ((unsigned char *)vector)[i]);
    puts("\"");
}

static float dot(const float *a, const float *b) {
    float sum = 0;
    for (int i = 0; i < DIMENSIONS; i++) sum += a[i] * b[i];
    return sum;
}

static void print_truth(long queries, long total) {
    struct neighbor { float cosine; long number; } (*best)[NEAREST + 1] = calloc(queries, sizeof *best);
    float (*targets)[DIMENSIONS] = calloc(queries, sizeof *targets), vector[DIMENSIONS];
    for (long q = 0; q < queries; q++) make_vector(targets[q], FIRST_QUERY + q);
    for (long number = 0; number < total; number++) {
        make_vector(vector, number);
        float length = sqrtf(dot(vector, vector));
        for (long q = 0; q < queries; q++) {
            struct neighbor next = {dot(vector, targets[q]) / length, number};
            int at = NEAREST;
            for (; at > 0 && best[q][at - 1].cosine < next.cosine; at--) best[q][at] = best[q][at - 1];
            best[q][at] = next;
        }
    }
    for (long i = 0; i < queries * NEAREST; i++) printf("%ld doc:%012ld\n", i / NEAREST + 1, best[i / NEAREST][i % NEAREST].number);
}

int main(int count, char **args) {
    if (count != 4) fail("usage: documents small|post|vector|knn FIRST COUNT, or documents truth COUNT TOTAL");
    clusters = getenv("CLUSTERS") ? atol(getenv("CLUSTERS")) : 1000;
    centers = calloc(clusters, sizeof *centers);
    for (long i = 0; i < clusters; i++) {
        add_random(centers[i], -1, 0.5);
        add_random(centers[i], -2 - i % TOPICS, 1);
        add_random(centers[i], -2 - TOPICS - i, 1);
    }
    long first = atol(args[2]), end = first + atol(args[3]);
    if (!strcmp(args[1], "truth")) print_truth(first, end - first);
    else for (long number = first; number < end; number++) args[1][0] == 'k' ? print_query(number) : print_document(args[1][0], number);
}
