package safeyaml

import (
	"bytes"
	"encoding/binary"
	"unicode/utf8"
)

// narrowUTF16 converts a text to UTF-8 if the parsers would read it as UTF-16. The result is only for measuring,
// because surrogate pairs are lost.
func narrowUTF16(text []byte) []byte {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(text, []byte("\xFF\xFE")):
		order = binary.LittleEndian
	case bytes.HasPrefix(text, []byte("\xFE\xFF")):
		order = binary.BigEndian
	default:
		return text
	}

	narrow := make([]byte, 0, len(text)/2)
	for ; len(text) >= 2; text = text[2:] {
		narrow = utf8.AppendRune(narrow, rune(order.Uint16(text)))
	}
	return narrow
}
