package example

import weir.Rejection

private const val LINE_FEED: Byte = 10

/** The records of a batch as text, with one record on each line. */
class Lines(values: List<ByteArray?>) {
    private val accepted = mutableListOf<ByteArray>()

    /** The records that do not fit on one line, and are missing from the text. */
    val rejections: List<Rejection> = buildList {
        for ((index, value) in values.withIndex()) {
            if (value == null || LINE_FEED in value) {
                add(Rejection(index, "the record is null, or contains a line feed"))
            } else {
                accepted.add(value)
            }
        }
    }

    fun text(): ByteArray {
        val text = ByteArray(accepted.sumOf { it.size + 1 })
        var offset = 0
        for (value in accepted) {
            value.copyInto(text, offset)
            text[offset + value.size] = LINE_FEED
            offset += value.size + 1
        }
        return text
    }
}
