package console

import (
	"cmp"
	"fmt"
	"html/template"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/internal/humantime"
)

// functions are those of the templates.
var functions = template.FuncMap{
	"ago":     func(t any) template.HTML { return clock(t, "ago") },
	"at":      func(t any) template.HTML { return clock(t, "at") },
	"prose":   prose,
	"tone":    tone,
	"health":  accounthealth.Of,
	"count":   count,
	"number":  number,
	"path":    pathTo,
	"join":    strings.Join,
	"either":  func(a, b string) string { return cmp.Or(a, b) },
	"some":    some,
	"kinds":   kinds,
	"took":    took,
	"outcome": outcome,
	"shares":  shares,
	"tabs":    tabs,
	"slice3":  func(a, b, c string) []string { return []string{a, b, c} },

	"auditAction": auditAction,
	"connection":  accounthealth.Connection,
	"healthSince": healthSince,
	"healthTone":  healthTone,
	"label":       stateLabel,
	"labels":      labelPairs,
	"plainError":  plainError,
	"podStatus":   podStatus,
	"podTone":     podTone,
	"problem":     problemSummary,
	"source":      sourceLabel,
	"verb":        verbLabel,
	"user":        userLabel,
}

// tab is a page of the navigation, below Path.
type tab struct{ Path, Name string }

// tabs are those that somebody can use.
func tabs(who identity.Identity) []tab {
	list := []tab{{"accounts", "Accounts"}, {"applications", "Applications"}, {"groups", "Groups"},
		{"operations", "Operations"}}
	if mayAdd(who) {
		list = append(list, tab{"join", "Add a cluster"})
	}
	return list
}

// clock is a time for the script, which says it in the reader's zone. Without one it is in words, or in UTC.
func clock(value any, form string) template.HTML {
	var t time.Time
	switch v := value.(type) {
	case *timestamppb.Timestamp:
		if v == nil {
			return ""
		}
		t = v.AsTime()
	case time.Time:
		t = v
	}
	if t.IsZero() || t.Unix() <= 0 {
		return ""
	}
	text := humantime.Ago(t, time.Now())
	if form == "at" {
		text = t.UTC().Format("15:04:05 UTC")
	}
	exact := t.UTC().Format(time.RFC3339Nano)
	return template.HTML(fmt.Sprintf(`<time datetime="%s" title="%[1]s" data-form="%s">%s</time>`, exact, form, text))
}

// command is one of the command line in a remedy.
var command = regexp.MustCompile(`"(fairlead(?:-bridge|-agent)? [^"]+)"`)

// prose is a text in which commands stand out. All else of it is text, whoever wrote it.
func prose(text string) template.HTML {
	text = userLabelsIn(text)
	var out strings.Builder
	rest := 0
	for _, m := range command.FindAllStringSubmatchIndex(text, -1) {
		out.WriteString(template.HTMLEscapeString(text[rest:m[0]]))
		out.WriteString("<code>" + template.HTMLEscapeString(text[m[2]:m[3]]) + "</code>")
		rest = m[1]
	}
	out.WriteString(template.HTMLEscapeString(text[rest:]))
	return template.HTML(out.String())
}

// tone returns the color of an operation's outcome.
func tone(word string) string {
	switch word {
	case "succeeded":
		return "good"
	case "warned", "running", "cancelled", "caller gone":
		return "fair"
	case "":
		return "none"
	}
	return "bad"
}

// count is a number with its noun: "1 account", "1,204 accounts".
func count(n any, one string) string {
	text := number(n)
	if text == "1" {
		return "1 " + one
	}
	return text + " " + one + "s"
}

// number has commas between thousands.
func number(n any) string {
	digits := fmt.Sprint(n)
	if _, err := strconv.ParseUint(digits, 10, 64); err != nil {
		return digits
	}
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// pathTo is an address of the console: the words below Path, whatever they hold.
func pathTo(words ...string) string {
	for i, w := range words {
		words[i] = url.PathEscape(w)
	}
	return Path + strings.Join(words, "/")
}

// some shows a few items of a list.
func some(list []string) string {
	const shown = 3
	if len(list) <= shown {
		return strings.Join(list, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(list[:shown], ", "), len(list)-shown)
}
