namespace KvNode.Testing;

/// <summary>For each language of search, a text and a query that is none of its words as they are written.</summary>
public static class LanguageSamples
{
    public static IReadOnlyList<(string Language, string Text, string Query)> All { get; } =
    [
        ("english", "Running shoes", "runs"),
        ("arabic", "قرأت الكِتَاب", "كتابها"),
        ("armenian", "Մեծ քաղաքներում", "քաղաքների"),
        ("basque", "Mendiko zaldiak", "zaldi"),
        ("catalan", "Les col·leccions", "col·lecció"),
        ("danish", "Husene ved søen", "huset"),
        ("dutch", "De boeken", "boek"),
        ("finnish", "Hän tuli huoneeseen", "huoneessa"),
        ("french", "Les journaux du matin", "journal"),
        ("german", "Die Häuser am See", "haus"),
        ("greek", "ΤΩΝ ΑΝΘΡΩΠΩΝ", "άνθρωπος"),
        ("hindi", "नई किताबें।", "किताबों"),
        ("hungarian", "A kertekből", "kertben"),
        ("indonesian", "Saya membaca", "dibaca"),
        ("irish", "Ar an mbád", "bád"),
        ("italian", "I gatti neri", "gatto"),
        ("malay", "Makanannya sedap", "makanan"),
        ("norwegian", "Bilene i byen", "biler"),
        ("portuguese", "As informações", "informação"),
        ("romanian", "El vorbește", "vorbesc"),
        ("russian", "Зелёные ёлки", "елка"),
        ("spanish", "¿Canciones nuevas?", "canción"),
        ("swedish", "Bilarna i staden", "bilen"),
        ("turkish", "KİTAPLARI okudum", "kitap"),
        ("chinese", "我们在北京学习法律。", "法律"),
        ("japanese", "東京でコーヒーを飲む。", "コーヒー"),
        ("korean", "학교에서 공부합니다", "학교"),
        ("thai", "ฉันเรียนกฎหมายที่กรุงเทพ", "กฎหมาย"),
    ];
}
