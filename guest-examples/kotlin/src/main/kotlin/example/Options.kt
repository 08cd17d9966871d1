package example

/**
 * Reads a JSON object whose values are all strings. Kotlin's standard library has no JSON parser, and Weir has already
 * checked the config against the sink's schema.
 */
fun parseOptions(json: String): Map<String, String> {
    val strings = mutableListOf<String>()
    val characters = json.iterator()
    while (characters.hasNext()) {
        if (characters.next() == '"') strings.add(readString(characters))
    }
    return strings.chunked(2).associate { (name, value) -> name to value }
}

/** Reads a JSON string, from after its opening quote. */
private fun readString(characters: CharIterator): String = buildString {
    for (character in characters) {
        if (character == '"') break
        append(if (character == '\\') readEscape(characters) else character)
    }
}

private fun readEscape(characters: CharIterator): Char = when (val letter = characters.next()) {
    'b' -> '\b'
    'f' -> '\u000C'
    'n' -> '\n'
    'r' -> '\r'
    't' -> '\t'
    'u' -> CharArray(4) { characters.next() }.concatToString().toInt(16).toChar()
    else -> letter
}
