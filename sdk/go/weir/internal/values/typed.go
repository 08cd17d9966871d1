package values

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"strings"
)

// Typed returns a value of a type such as decimal(12,2), and its JSON in that type's spelling.
func Typed(kind string, written json.RawMessage) (value any, spelled json.RawMessage, fits bool) {
	if end := strings.IndexAny(kind, "(<"); end >= 0 {
		kind = kind[:end]
	}
	if written[0] == 'n' {
		return nil, written, true
	}
	switch kind {
	case "list":
		return untyped(written), written, written[0] == '['
	case "map", "struct":
		return untyped(written), written, written[0] == '{'
	case "boolean", "int", "long", "float", "double", "decimal", "string", "bytes", "uuid":
		value, spelled, fits = single(kind, Text(written))
		return value, spelled, fits && !IsNested(written)
	}
	return untyped(written), written, true
}

func single(kind, text string) (value any, spelled json.RawMessage, fits bool) {
	isWord := text == "NaN" || text == "Infinity" || text == "-Infinity"
	switch kind {
	case "boolean":
		truth, fits := Boolean(text)
		return truth, strconv.AppendBool(nil, truth), fits
	case "int", "long":
		whole, fits := Integer(text)
		return whole, strconv.AppendInt(nil, whole, 10), fits && (kind == "long" || whole == int64(int32(whole)))
	case "float", "double":
		number, fits := float(text)
		if isWord {
			return number, quote(text), true
		}
		return number, []byte(text), fits
	case "uuid":
		text = strings.ToLower(text)
	}
	return text, quote(text), kind != "decimal" || isWord || isNumber(text)
}

func untyped(written json.RawMessage) (value any) {
	switch written[0] {
	case '"':
		return Text(written)
	case 't', 'f':
		return written[0] == 't'
	}
	if !IsNested(written) {
		return withNumbers(json.Number(written))
	}
	decoder := json.NewDecoder(bytes.NewReader(written))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // Split has checked it.
	return withNumbers(value)
}

func withNumbers(value any) any {
	switch value := value.(type) {
	case json.Number:
		text := string(value)
		if strings.ContainsAny(text, ".eE") {
			if number, fits := float(text); fits {
				return number
			}
		} else if whole, fits := Integer(text); fits {
			return whole
		}
		return text
	case []any:
		for i, item := range value {
			value[i] = withNumbers(item)
		}
	case map[string]any:
		for name, item := range value {
			value[name] = withNumbers(item)
		}
	}
	return value
}

// Text returns a string without its quotes, and any other value as it is written.
func Text(written json.RawMessage) (text string) {
	if !bytes.HasPrefix(written, []byte(`"`)) {
		return string(written)
	}
	if bytes.IndexByte(written, '\\') < 0 || json.Unmarshal(written, &text) != nil {
		return string(written[1 : len(written)-1])
	}
	return text
}

// Boolean reads true, t and 1, and their opposites, in any case.
func Boolean(text string) (truth, fits bool) {
	switch strings.ToLower(text) {
	case "true", "t", "1":
		return true, true
	case "false", "f", "0":
		return false, true
	}
	return false, false
}

// Integer allows zeros after a point.
func Integer(text string) (whole int64, fits bool) {
	digits, decimals, _ := strings.Cut(text, ".")
	whole, err := strconv.ParseInt(digits, 10, 64)
	return whole, err == nil && isNumber(text) && strings.Trim(decimals, "0") == ""
}

// float refuses an integer that would lose a digit. Zeros at its end may stand for any digits.
func float(text string) (number float64, fits bool) {
	number, err := strconv.ParseFloat(text, 64)
	if err != nil || !isNumber(text) {
		return number, false
	}
	exact, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return number, true
	}
	// Both parts are exact in a float.
	low := exact % (1 << 32)
	lost := math.Abs(number - float64(exact-low) - float64(low))
	return number, lost < math.Pow10(len(text)-len(strings.TrimRight(text, "0")))
}

// isNumber follows JSON's grammar.
func isNumber(text string) bool {
	return text != "" && strings.Trim(text, "+-.0123456789eE") == "" && json.Valid([]byte(text))
}
