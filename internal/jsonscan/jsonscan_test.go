package jsonscan

import (
	"encoding/json"
	"errors"
	"math"
	"strings"
	"testing"
)

// libraryLimits are the limits of encoding/json.
var libraryLimits = Limits{Depth: 10000, NumberLength: math.MaxInt, NameBytes: math.MaxInt}

func FuzzSkipValueAcceptsWhatTheStandardLibraryAccepts(f *testing.F) {
	for _, seed := range []string{
		`{"a":{"b":[1,2,{"c":"\\\""}]},"d":null,"e":-1.5e+7}`, " { \"\\u0000\"\t:\r[ ]\n, \"x\":true} ",
		`"\ud83d \\ud800 \u00E9 größe 漢字 plain text that is longer than 32 bytes"`, `[1E-07,0,-0.0,false]`,
		`[01]`, `[-]`, `[1.]`, `[1e]`, `[1e+]`, `[+1]`, `{"a":1,}`, `[1,]`, `{"a"}`, `{a:1}`, `{"a":1 "b":2}`, `[1}`,
		`nul`, `falsee`, "\"\x7f\xff\"", "\"a control character \x1f in a long text\"", "[1]\x00", "[\x0b]",
		`"\x"`, `"\u12"`, `"\u00g0"`, "\"\\u\x10\x10\x10\x10\"", ``,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		end, err := libraryLimits.SkipValue(data, 0, 1)
		isValid := err == nil && SkipSpace(data, end) == len(data)
		if isValid != json.Valid(data) {
			t.Fatalf("got end %d and error %v, but json.Valid returns %t", end, err, !isValid)
		}
		if !isValid || len(data) > 1000 {
			return
		}
		for n := range end {
			_, err := libraryLimits.SkipValue(data[:n], 0, 1)
			isShorterNumber := err == nil && json.Valid(data[:n])
			if !isShorterNumber && !errors.Is(err, ErrIncomplete) {
				t.Fatalf("got %v for the first %d bytes", err, n)
			}
		}
	})
}

func TestSkipValue_EnforcesLimits(t *testing.T) {
	limits := Limits{Depth: 2, NumberLength: 3, NameBytes: 4}
	for input, want := range map[string]error{
		`[{"abcd":-12,"b":"a long value"},[]]`: nil,
		`[[[]]]`:                               ErrTooDeep,
		`[{"a":{}}]`:                           ErrTooDeep,
		`[1.25]`:                               ErrNumberTooLong,
		`{"a":1,"abcde":1}`:                    ErrNameTooLong,
	} {
		if _, err := limits.SkipValue([]byte(input), 0, 1); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", input, err, want)
		}
	}
}

func TestSkipPlainText_StopsAtFirstSpecialByte(t *testing.T) {
	for c := range 256 {
		isSpecial := c < ' ' || c == '"' || c == '\\' || c > 127
		for i := range 32 {
			text := []byte(strings.Repeat("0123456789 !#[]~", 2))
			text[i] = byte(c)
			want := len(text)
			if isSpecial {
				want = i
			}
			if got := SkipPlainText(text, 0); got != want {
				t.Errorf("%q: got %d, want %d", text, got, want)
			}
		}
	}
}
