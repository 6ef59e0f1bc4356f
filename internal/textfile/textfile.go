// Package textfile reads text as people save it: what Windows PowerShell, Notepad, a spreadsheet or an old editor
// makes of a configuration, a token or a manifest is the same text as the clean file.
//
// Decode takes away what belongs to the way of saving and not to the text: the encoding (UTF-8, UTF-16, UTF-32),
// byte-order marks, and the kind of line end. What cannot be told for certain (an old code page) is an error with its
// line, never a guess.
//
// Document and Documents do the same for YAML, and take away what can stand in a file without meaning anything.
//
// Errors name lines and causes. They quote nothing of the text, which may be a secret.
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Error is what is wrong with a text. Read and other functions that know the file's name put it before the line.
type Error struct {
	// File is "" where only the content was given.
	File string
	// Line counts from 1; 0: the text as a whole.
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

// Read returns a file's text as Decode does.
func Read(file string) ([]byte, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return DecodeFile(file, content)
}

// Secret returns what a file with a password, a token or a key holds: its text without line ends behind it. What is
// no text stays as it is; a password may hold any bytes.
func ReadSecret(file string) (string, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	if text, err := Decode(content); err == nil {
		content = text
	}
	return strings.TrimRight(string(content), "\r\n"), nil
}

// DecodeFile is Decode for content that was read from a file; errors name it.
func DecodeFile(file string, content []byte) ([]byte, error) {
	text, err := Decode(content)
	if textErr, ok := err.(*Error); ok { //nolint:errorlint // Decode wraps nothing
		textErr.File = file
	}
	return text, err
}

const invalidUTF8Message = "invalid UTF-8, possibly from a legacy encoding such as Windows-1252; save the file as UTF-8"

// Decode returns a text as UTF-8 without byte-order marks, its lines ending in "\n". Errors are *Error.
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

// toUTF8 tells the encoding by the first bytes, as YAML does (YAML 1.2.2, 5.2): a text begins with a mark or with an
// ASCII character.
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

// lineEnds makes every line end "\n", and takes away byte-order marks: they begin the text, and the lines where files
// were joined.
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
