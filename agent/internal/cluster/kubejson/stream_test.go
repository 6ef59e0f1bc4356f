package kubejson

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestReadList_AcceptsAnyFieldOrder(t *testing.T) {
	for text, want := range map[string]string{
		`{"kind":"PodList","apiVersion":"v1","metadata":{"resourceVersion":"7","continue":"c"},"items":[{"a":1},{"b":2}]}`: `7 c 2 [{"a":1} {"b":2}] <nil>`,
		`{"apiVersion":"v1","items":[{"a":1}],"kind":"L","metadata":{"resourceVersion":"7"}}`:                              `7  1 [{"a":1}] <nil>`,
		`{"items":null,"metadata":{"resourceVersion":"7"},"extra":{"deep":[1,{"x":[]}]}}`:                                  `7  0 [] <nil>`,
		`{"items":[]}`:             `  0 [] <nil>`,
		`{}`:                       `  0 [] <nil>`,
		`{"items":[{"a":1}`:        `  1 [{"a":1}] unexpected EOF`,
		`{"items":[{"a":`:          `  0 [] unexpected EOF`,
		`{"items":[{"a":1}]`:       `  1 [{"a":1}] unexpected EOF`,
		`{"items":{"a":1}}`:        `  0 [] invalid list response: expected an array in the items field, got {`,
		`[]`:                       `  0 [] invalid list response from the API server: got [, expected {`,
		``:                         `  0 [] unexpected EOF`,
		`{"metadata":"x"}`:         `  0 [] json: cannot unmarshal string into Go value of type struct { ResourceVersion string; Continue string }`,
		`{"items":[{"a":1},nope]}`: `  1 [{"a":1}] invalid character "o" in JSON`,
	} {
		for name, reader := range map[string]io.Reader{"whole": strings.NewReader(text),
			"bytewise": iotest.OneByteReader(strings.NewReader(text))} {
			var items []string
			page, err := ReadList(reader, func(raw []byte) error { items = append(items, string(raw)); return nil })
			if got := fmt.Sprint(page.ResourceVersion, " ", page.ContinueToken, " ", page.ItemCount, " ", items,
				" ", err); got != want {
				t.Errorf("%s %s:\n got  %s\n want %s", name, text, got, want)
			}
		}
	}
	stop := errors.New("stop")
	if _, err := ReadList(strings.NewReader(`{"items":[1,2]}`), func([]byte) error {
		return stop
	}); !errors.Is(err, stop) {
		t.Error(err)
	}
}

// endlessReader returns a JSON object that never ends.
type endlessReader struct{ started bool }

func (e *endlessReader) Read(p []byte) (int, error) {
	if !e.started {
		e.started = true
		return copy(p, `{"items":[{"a":"`), nil
	}
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}

func TestReadList_RejectsOversizedObject(t *testing.T) {
	if _, err := ReadList(&endlessReader{}, func([]byte) error { return nil }); !errors.Is(err, ErrTooLarge) {
		t.Error(err)
	}
}

func TestEventReader_ReadsEvents(t *testing.T) {
	s := NewEventReader(strings.NewReader(`{"type":"ADDED","object":{"a":1}}` + "\n" +
		`{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"9"}}}{"object":{},"type":"DELETED"}`))
	var got []string
	var e Event
	err := s.Next(&e)
	for ; err == nil; err = s.Next(&e) {
		got = append(got, e.Type+string(e.Object)+ResourceVersion(e.Object))
	}
	if want := `[ADDED{"a":1} BOOKMARK{"metadata":{"resourceVersion":"9"}}9 DELETED{}]`; fmt.Sprint(got) != want ||
		!errors.Is(err, io.EOF) {
		t.Error(got, err)
	}
	if err := NewEventReader(strings.NewReader(`{"type":"ADDED","obj`)).Next(&e); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Error(err)
	}
}

var podKind = schema.GroupVersionKind{Version: "v1", Kind: "Pod"}

func TestDecodeItem_MatchesKubernetes(t *testing.T) {
	o, err := DecodeItem([]byte(
		`{"metadata":{"name":"p","managedFields":[{"manager":"m"}]},"spec":{"n":1,"f":1.5,"big":9007199254740993,"N":2}}`), podKind, fullPod)
	if err != nil {
		t.Fatal(err)
	}
	spec := o["spec"].(map[string]any)
	if o["kind"] != "Pod" || o["apiVersion"] != "v1" || spec["n"] != int64(1) || spec["f"] != 1.5 ||
		spec["big"] != int64(9007199254740993) || spec["N"] != int64(2) {
		t.Error(o)
	}
	if o["metadata"].(map[string]any)["managedFields"] != nil {
		t.Error(o)
	}
	for _, bad := range []string{"", "null", "[]", "1", `{"a"`, `"x"`} {
		if _, err := DecodeItem([]byte(bad), podKind, fullPod); err == nil {
			t.Errorf("%s is an object", bad)
		}
		if _, err := DecodeItem([]byte(bad),
			schema.GroupVersionKind{Version: "v1", Kind: "Secret"}, fullSecret); err == nil {
			t.Errorf("%s is a Secret", bad)
		}
	}
}

func FuzzReadList(f *testing.F) {
	f.Add(`{"kind":"PodList","metadata":{"resourceVersion":"7"},"items":[{"metadata":{"name":"a"}},{"b":2}]}`)
	f.Fuzz(func(_ *testing.T, text string) {
		_, _ = ReadList(strings.NewReader(text), func(raw []byte) error {
			for _, kind := range []string{"Pod", "Secret"} {
				object, err := DecodeItem(raw, schema.GroupVersionKind{Version: "v1", Kind: kind},
					cachefields.Reduced.Select(schema.GroupKind{Kind: kind}).Decoded)
				if err == nil && object == nil {
					panic("neither an object nor an error")
				}
			}
			return nil
		})
	})
}

func BenchmarkReadList(b *testing.B) {
	item := `{"metadata":{"name":"pod","namespace":"ns","managedFields":[{"manager":"m","fieldsV1":{"f:metadata":{"f:labels":{".":{},"f:app":{}}}}}],"labels":{"app":"x"}},"spec":{"containers":[{"name":"c","image":"i","env":[{"name":"A","value":"1"}]}]}}`
	text := `{"metadata":{"resourceVersion":"7"},"items":[` + strings.Repeat(item+",", 499) + item + `]}`
	b.SetBytes(int64(len(text)))
	b.ReportAllocs()
	for b.Loop() {
		_, err := ReadList(strings.NewReader(text), func(raw []byte) error {
			_, err := DecodeItem(raw, podKind, fullPod)
			return err
		})
		if err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkPod measures the decoding of a 4 KiB pod, with and without pooling.
func BenchmarkPod(b *testing.B) {
	var environment []string
	for n := range 80 {
		environment = append(environment, fmt.Sprintf(`{"name":"SETTING_%d","value":"%013d"}`, n, n))
	}
	raw := []byte(`{"metadata":{"name":"web-5d4f8c7b9-00001","namespace":"team-1","labels":{"app":"web","pod-template-hash":"5d4f8c7b9"}},` +
		`"spec":{"containers":[{"name":"main","image":"registry.example.com/team/web:1.42.0","env":[` +
		strings.Join(environment, ",") + `]}]},"status":{"phase":"Running"}}`)
	b.SetBytes(int64(len(raw)))
	b.Run("kept", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := DecodeItem(raw, podKind, fullPod); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("lent", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			WithInventoryObject(raw, podKind, fullPod, func(_ map[string]any, err error) {
				if err != nil {
					b.Fatal(err)
				}
			})
		}
	})
}

func TestEventReader_ReturnsEventWithoutFurtherInput(t *testing.T) {
	const event = `{"type":"ADDED","extra":[1],"object":{"a":"}"}}`
	var e Event
	rest := strings.NewReader("\n")
	err := NewEventReader(iotest.OneByteReader(io.MultiReader(strings.NewReader(event), rest))).Next(&e)
	if err != nil || e.Type != "ADDED" || string(e.Object) != `{"a":"}"}` || rest.Len() == 0 {
		t.Errorf("got %s, %v, with %d unread bytes", e, err, rest.Len())
	}
	for n := 1; n < len(event); n++ {
		if err := NewEventReader(strings.NewReader(event[:n])).Next(&e); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: %v", event[:n], err)
		}
	}
}

func TestEventReader_KeepsOrderWhenWatchBecomesBusy(t *testing.T) {
	var body strings.Builder
	for i := range 10 * minBusyEvents {
		fmt.Fprintf(&body, `{"type":"ADDED","object":%d}`+"\n", i)
	}
	events := NewEventReader(strings.NewReader(body.String()))
	for i := range 10 * minBusyEvents {
		var e Event
		if err := events.Next(&e); err != nil || string(e.Object) != fmt.Sprint(i) {
			t.Fatalf("event %d: %s, %v", i, e, err)
		}
	}
}

// busyWatch returns a reader that has read enough events to split the rest of the body into lines.
func busyWatch(t *testing.T, rest io.Reader) *EventReader {
	t.Helper()
	start := strings.Repeat(`{"type":"ADDED","object":{}}`+"\n", 2*minBusyEvents)
	events := NewEventReader(io.MultiReader(strings.NewReader(start), rest))
	for range 2 * minBusyEvents {
		must.NoError(t, events.Next(&Event{}))
	}
	if events.lines == nil {
		t.Fatal("the reader still scans each event")
	}
	return events
}

func TestEventReader_ReadsEveryEventOfBusyWatch(t *testing.T) {
	large := `{"a":"` + strings.Repeat("x", 3*busyBufferBytes) + `"}`
	events := busyWatch(t, strings.NewReader(`{"type":"MODIFIED","object":{"a":1}}`+"\n\n"+
		`{"type":"BOOKMARK","object":{"b":"longer than the previous object, whose buffer it must not use"}}`+"\n"+
		`{"type":"DELETED","object":`+large+"}\n"+`{"object":{},"type":"ADDED"}`+"\r\n"+`{"type":"ADDED","object":{}}`))
	var e Event
	for _, want := range []string{`MODIFIED{"a":1}`,
		`BOOKMARK{"b":"longer than the previous object, whose buffer it must not use"}`, "DELETED" + large,
		"ADDED{}", "ADDED{}"} {
		if err := events.Next(&e); err != nil || e.Type+string(e.Object) != want {
			t.Fatalf("got %s%.100s and %v, want %.100s", e.Type, e.Object, err, want)
		}
	}
	if err := events.Next(&e); !errors.Is(err, io.EOF) {
		t.Errorf("got %v at the end of the watch", err)
	}
}

func TestEventReader_ReportsDamageToBusyWatch(t *testing.T) {
	for _, rest := range []string{
		`{"type":"ADDED","obj`, `{"type":"ADDED","object":{"a":{}}` + "\n", `{"type":"ADDED","object":{"a":x}}` + "\n",
		`{"type":"ADDED","object":{}}{"type":"DELETED","object":{}}` + "\n",
		`{"type":"BOOKMARK","object":{}}{"type":"DELETED","object":{}}` + "\n",
	} {
		var e Event
		err := busyWatch(t, strings.NewReader(rest)).Next(&e)
		if err != nil && !errors.Is(err, io.EOF) {
			continue
		}
		if _, decodeErr := DecodeItem(e.Object, podKind, fullPod); err != nil || !IsSyntaxError(decodeErr) {
			t.Errorf("%q: got %v, and %v from the decoder", rest, err, decodeErr)
		}
	}
	if err := busyWatch(t, &endlessReader{}).Next(&Event{}); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v for an endless line", err)
	}
}

func TestEventReader_KeepsScanningOtherLayouts(t *testing.T) {
	for _, event := range []string{`{"type":"ADDED","object":{}}`, "{\"type\":\"ADDED\",\"object\":{\n}}\n",
		"{\n\"type\":\"ADDED\",\n\"object\":{}\n}\n"} {
		events := NewEventReader(strings.NewReader(strings.Repeat(event, 3*minBusyEvents)))
		for i := range 3 * minBusyEvents {
			if err := events.Next(&Event{}); err != nil {
				t.Fatalf("%q: event %d: %v", event, i, err)
			}
		}
	}
}
