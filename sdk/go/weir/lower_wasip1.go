package weir

// The plugin's answers, in the layout of the canonical ABI.

import (
	"math"
	"slices"
	"strings"
	"time"

	"weir/internal/abi"
)

// words hold a value. No field of an answer needs more alignment than 32 bits.
type words = []uint32

// resultWords is the size of the largest result, that of `open`. The host checks the bounds of a
// whole result, whichever case it holds.
const resultWords = 17

func lowerResult(ok bool, value words) words {
	result := make(words, resultWords)
	result[0] = flag(!ok)
	copy(result[1:], value)
	return result
}

func lowerDescription(d Description) words {
	return slices.Concat(
		lowerString(d.Name), lowerString(d.Version), lowerString(d.Summary), lowerString(d.Documentation),
		lowerString(d.ConfigSchema), words{uint32(d.Guarantee)}, lowerList(d.HandleFormats, lowerString),
		lowerList(d.Needs, func(need Need) words { return append(lowerString(need.Name), lowerString(need.Why)...) }),
	)
}

func lowerProfile(p Profile) words {
	columns := flag(!p.OmitEnds) | flag(p.Keys)<<8 | flag(p.Timestamps)<<16 | flag(p.Headers)<<24
	return slices.Concat(
		lowerString(p.Target), words{columns, clamp(p.MaxBatchBytes), clamp(p.MaxBatchRecords)},
		lowerLifetime(p.PreparedLifetime), words{milliseconds(p.Settle)},
		lowerList(p.AlsoKnownAs, lowerString), lowerLifetime(p.LabelsKept),
		words{flag(p.Gaps) | flag(p.JointCommit)<<8, clamp(p.MaxTransactionRecords), clamp(p.MaxTransactionBytes), clamp(p.MaxPartBytes)},
	)
}

func lowerRejections(rejections []Rejection) words {
	return lowerList(rejections, func(r Rejection) words { return append(words{uint32(r.Index)}, lowerString(r.Reason)...) })
}

func lowerPrepared(p Prepared) words {
	handle := abi.Lend(p.Handle)
	if p.Records == nil {
		return words{handle.At, handle.Len, 0, 0}
	}
	return words{handle.At, handle.Len, 1, clamp(*p.Records)}
}

func lowerError(e *Error) words {
	var cause uint32
	if e.Cause != NoCause {
		cause = 1 | uint32(e.Cause-1)<<8
	}
	return slices.Concat(words{uint32(e.Kind)}, lowerString(e.Message), lowerString(e.Code), words{milliseconds(e.RetryAfter), cause})
}

// lowerString repairs the text, because a string that is not UTF-8 would end the instance.
func lowerString(text string) words {
	list := abi.Lend([]byte(strings.ToValidUTF8(text, "\uFFFD")))
	return words{list.At, list.Len}
}

func lowerList[T any](items []T, lower func(T) words) words {
	var all words
	for _, item := range items {
		all = append(all, lower(item)...)
	}
	return words{abi.Lend(all).At, uint32(len(items))}
}

// lowerLifetime gives whole seconds, or none for "for ever".
func lowerLifetime(lifetime time.Duration) words {
	return words{flag(lifetime > 0), max(clamp(lifetime/time.Second), 1)}
}

// milliseconds rounds up, so that a short wait does not become none.
func milliseconds(wait time.Duration) uint32 {
	if wait <= 0 {
		return 0
	}
	return clamp((wait-1)/time.Millisecond + 1)
}

func clamp[N ~int | ~int64](number N) uint32 { return uint32(min(max(number, 0), math.MaxUint32)) }

func flag(set bool) uint32 {
	if set {
		return 1
	}
	return 0
}
