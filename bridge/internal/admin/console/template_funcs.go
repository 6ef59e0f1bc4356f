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

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/humantime"
)

// templateFuncs are the functions that templates can call.
var templateFuncs = template.FuncMap{
	"ago":             func(t any) template.HTML { return formatTime(t, "ago") },
	"at":              func(t any) template.HTML { return formatTime(t, "at") },
	"describeBehind":  rolloutview.DescribeBehind,
	"summarizeBehind": rolloutview.SummarizeBehind,
	"prose":           formatMessageHTML,
	"tone":            outcomeColor,
	"failing":         accounthealth.FailingKinds,
	"count":           pluralize,
	"number":          formatNumber,
	"path":            pagePath,
	"join":            strings.Join,
	"either":          func(a, b string) string { return cmp.Or(a, b) },
	"some":            abbreviateList,
	"kinds":           formatSyncedKinds,
	"took":            operationDuration,
	"outcome":         displayOutcome,
	"shares":          barSegments,
	"tabs":            navSections,

	"auditAction": auditActionLabel,
	"connection":  accounthealth.ConnectionStatus,
	"executionID": executionID,
	"healthSince": healthChangedAt,
	"healthTone":  healthColor,
	"label":       stateLabel,
	"labels":      labelPairs,
	"namespaces":  accounthealth.FormatNamespaceCount,
	"plainError":  stripStatusCode,
	"problem":     problemSummary,
	"shortName":   shortUserName,
	"source":      sourceLabel,
	"statuses":    accountStatuses,
	"verb":        verbLabel,
	"user":        userLabel,

	"imageChange": describeImageChange,
	"rolloutMark": rolloutMark,

	"finding": problem.FromProto,
	"clauses": problem.Lines,
	"target":  targetLabel,
}

// formatTime returns an HTML time element, which console.js displays in the user's time zone. Without JavaScript, the
// element shows a relative time or the time in UTC.
func formatTime(value any, style string) template.HTML {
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
	text := humantime.FormatAgo(t, time.Now())
	if style == "at" {
		text = t.UTC().Format("15:04:05 UTC")
	}
	exact := t.UTC().Format(time.RFC3339Nano)
	return template.HTML(fmt.Sprintf(`<time datetime="%s" title="%[1]s" data-form="%s">%s</time>`, exact, style, text))
}

// commandPattern matches a quoted CLI command in a message.
var commandPattern = regexp.MustCompile(`"(fairlead(?:-bridge|-agent)? [^"]+)"`)

// formatMessageHTML escapes text as HTML and wraps CLI commands in code elements.
func formatMessageHTML(text string) template.HTML {
	text = replaceUserLabels(text)
	var out strings.Builder
	offset := 0
	for _, m := range commandPattern.FindAllStringSubmatchIndex(text, -1) {
		out.WriteString(template.HTMLEscapeString(text[offset:m[0]]))
		out.WriteString("<code>" + template.HTMLEscapeString(text[m[2]:m[3]]) + "</code>")
		offset = m[1]
	}
	out.WriteString(template.HTMLEscapeString(text[offset:]))
	return template.HTML(out.String())
}

// outcomeColor returns the CSS class that colors an operation's outcome.
func outcomeColor(outcome string) string {
	switch outcome {
	case "succeeded", "accepted":
		return "good"
	case "warned", "accepted_with_warning", "running", "cancelled", "caller gone":
		return "fair"
	case "":
		return "none"
	}
	return "bad"
}

// pluralize returns a number with its noun, such as "1 account" or "1,204 accounts".
func pluralize(n any, noun string) string {
	text := formatNumber(n)
	if text == "1" {
		return "1 " + noun
	}
	return text + " " + noun + "s"
}

// formatNumber formats a number with thousands separators.
func formatNumber(n any) string {
	digits := fmt.Sprint(n)
	if _, err := strconv.ParseUint(digits, 10, 64); err != nil {
		return digits
	}
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// pagePath escapes the path segments and joins them under PathPrefix.
func pagePath(segments ...string) string {
	for i, w := range segments {
		segments[i] = url.PathEscape(w)
	}
	return PathPrefix + strings.Join(segments, "/")
}

// abbreviateList returns the first few items of a list and the number of remaining items.
func abbreviateList(list []string) string {
	const maxItems = 3
	return english.List(list, maxItems)
}
