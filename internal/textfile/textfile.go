// Package textfile normalizes text files, so that a configuration, token or manifest reads the same whether it was
// saved by Windows PowerShell, Notepad, a spreadsheet or an old editor.
//
// Decode normalizes the encoding (UTF-8, UTF-16 or UTF-32), byte-order marks and line endings. It never guesses: text
// in a legacy code page is an error with a line number.
//
// ParseYAMLDocument and ParseYAMLDocuments do the same for YAML, and also skip empty documents and fix no-break spaces
// around keys.
//
// Errors include the line and the cause. They never quote the text, which may be a secret.
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Error describes invalid text. Functions that have the file name, such as ReadFile, include it in the message.
type Error struct {
	// File is empty if the file name is unknown.
	File string
	// Line starts at 1. It is 0 if the error applies to the whole text.
	Line  int
	Cause string
}

func (e *Error) Error() string {
	switch {
	case e.File == "" && e.Line == 0:
		return e.Cause
	case e.File == "":
		return fmt.Sprintf("line %d: %s", e.Line, e.Cause)
	case e.Line == 0:
		return e.File + ": " + e.Cause
	}
	return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Cause)
}

// ReadFile reads a file and normalizes its content with Decode.
func ReadFile(file string) ([]byte, error) {
	content, err := ReadBytes(file)
	if err != nil {
		return nil, err
	}
	return DecodeFile(file, content)
}

// ReadSecret returns the password, token or key in a file, without trailing line endings. Content that is not valid
// text is not decoded, because a password may contain any bytes.
func ReadSecret(file string) (string, error) {
	content, err := ReadBytes(file)
	if err != nil {
		return "", err
	}
	if text, err := Decode(content); err == nil {
		content = text
	}
	return strings.TrimRight(string(content), "\r\n"), nil
}

// DecodeFile is like Decode, but includes the file name in errors.
func DecodeFile(file string, content []byte) ([]byte, error) {
	text, err := Decode(content)
	if textErr, ok := err.(*Error); ok { //nolint:errorlint // Decode wraps nothing
		textErr.File = file
	}
	return text, err
}

const invalidUTF8Message = "invalid UTF-8, possibly from a legacy encoding such as Windows-1252; save the file as UTF-8"

// Decode converts content to UTF-8 with "\n" line endings and no byte-order marks. Errors have type *Error.
func Decode(content []byte) ([]byte, error) {
	text, err := toUTF8(content)
	if err != nil {
		return nil, err
	}
	text = normalizeLines(text)
	for offset := 0; offset < len(text); {
		r, size := utf8.DecodeRune(text[offset:])
		if r == utf8.RuneError && size <= 1 {
			return nil, &Error{Line: 1 + bytes.Count(text[:offset], []byte("\n")), Cause: invalidUTF8Message}
		}
		offset += size
	}
	return text, nil
}

// toUTF8 detects the encoding from the first bytes and converts content. Like YAML 1.2.2 (section 5.2), it assumes that
// the text begins with a byte-order mark or an ASCII character.
func toUTF8(content []byte) ([]byte, error) {
	first := [4]byte{1, 1, 1, 1}
	copy(first[:], content)
	switch {
	case first[0] == 0 && first[1] == 0 && (first[2] == 0 || first[2] == 0xFE && first[3] == 0xFF):
		return decodeUTF32(content, binary.BigEndian)
	case first[2] == 0 && first[3] == 0 && (first[1] == 0 || first[0] == 0xFF && first[1] == 0xFE):
		return decodeUTF32(content, binary.LittleEndian)
	case first[0] == 0xFE && first[1] == 0xFF, first[0] == 0:
		return decodeUTF16(content, binary.BigEndian)
	case first[0] == 0xFF && first[1] == 0xFE, first[1] == 0:
		return decodeUTF16(content, binary.LittleEndian)
	}
	return content, nil
}

const truncatedMessage = "the file ends in the middle of a character and appears to be truncated"

func decodeUTF16(content []byte, order binary.ByteOrder) ([]byte, error) {
	if len(content)%2 != 0 {
		return nil, &Error{Cause: truncatedMessage}
	}
	units := make([]uint16, 0, len(content)/2)
	for ; len(content) > 0; content = content[2:] {
		units = append(units, order.Uint16(content))
	}
	return []byte(string(utf16.Decode(units))), nil
}

func decodeUTF32(content []byte, order binary.ByteOrder) ([]byte, error) {
	if len(content)%4 != 0 {
		return nil, &Error{Cause: truncatedMessage}
	}
	text := make([]byte, 0, len(content)/4)
	for ; len(content) > 0; content = content[4:] {
		text = utf8.AppendRune(
			text,
			rune(order.Uint32(content)),
		)
	}
	return text, nil
}

var byteOrderMark = []byte("\uFEFF")

// normalizeLines converts line endings to "\n" and removes byte-order marks. It removes a mark at the start of any
// line, because the text may consist of concatenated files.
func normalizeLines(text []byte) []byte {
	if !bytes.Contains(text, byteOrderMark) && !bytes.ContainsRune(text, '\r') {
		return text
	}
	clean := make([]byte, 0, len(text))
	for atLineStart := true; len(text) > 0; {
		switch {
		case atLineStart && bytes.HasPrefix(text, byteOrderMark):
			text = text[len(byteOrderMark):]
			continue
		case text[0] == '\r':
			clean = append(clean, '\n')
			text = bytes.TrimPrefix(text[1:], []byte("\n"))
			atLineStart = true
			continue
		}
		atLineStart = text[0] == '\n'
		clean = append(clean, text[0])
		text = text[1:]
	}
	return clean
}
