package settings

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/yamltree"
)

// conditionExpression returns a CEL expression that is true if the resource has a condition with the given fields.
func conditionExpression(fields []leaf) (string, error) {
	var terms []string
	for _, field := range fields {
		value := field.value.Value
		switch {
		case !slices.Contains([]string{"type", "status", "reason", "message"}, field.path):
			return "", fmt.Errorf("unknown field %q; use type, status, reason or message", field.path)
		case field.value.Kind != yaml.ScalarNode:
			return "", fmt.Errorf("%s must have a single value", field.path)
		case yamltree.IsNull(field.value):
		case field.path == "type":
			terms = append(terms, "c.type == "+quoteCEL(value))
		case field.path == "status":
			if field.value.ShortTag() == "!!bool" {
				// A condition's status is the string "True" or "False", which users often leave unquoted.
				value = strings.ToUpper(value[:1]) + strings.ToLower(value[1:])
			}
			terms = append(terms, "c.status == "+quoteCEL(value))
		default:
			terms = append(terms, fmt.Sprintf("c.?%s.orValue('') == %s", field.path, quoteCEL(value)))
		}
	}
	if len(terms) == 0 {
		return "", errors.New("the condition has no fields; set type, status, reason or message")
	}
	return "status.?conditions.orValue([]).exists(c, " + strings.Join(terms, " && ") + ")", nil
}

// fieldsExpression returns a CEL expression that is true if all the given fields of the resource have their values.
func fieldsExpression(fields []leaf) (string, error) {
	var terms []string
	for _, field := range fields {
		selector, err := fieldSelector(field.path)
		if err != nil {
			return "", err
		}
		if field.value.Kind != yaml.ScalarNode {
			return "", fmt.Errorf("%s must have a single value", field.path)
		}
		value := quoteCEL(field.value.Value)
		if number, err := strconv.Atoi(field.value.Value); err == nil && field.value.ShortTag() == "!!int" {
			value = strconv.Itoa(number)
		} else if field.value.ShortTag() == "!!bool" {
			value = strings.ToLower(field.value.Value)
		}
		terms = append(terms, selector+" == optional.of("+value+")")
	}
	if len(terms) == 0 {
		return "", errors.New("the item has no fields; add one such as status.phase: Ready")
	}
	return strings.Join(terms, " && "), nil
}

var (
	// pathStepRegexp matches the first step of a field path in Armory's syntax: [index], (key) or a name.
	pathStepRegexp   = regexp.MustCompile(`^\.?(?:\[(\d+)\]|\(([^)]+)\)|([^.\[\]()]+))`)
	identifierRegexp = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
)

// fieldSelector converts a path such as status.values[0].labels(app) to a CEL selector that allows missing fields.
func fieldSelector(path string) (string, error) {
	selector, rest := "self", path
	if after, found := strings.CutPrefix(path, "status."); found {
		selector, rest = "status", after
	}
	for rest != "" {
		step := pathStepRegexp.FindStringSubmatch(rest)
		if step == nil {
			return "", fmt.Errorf("invalid field path %q; use a path such as status.values[0].ready", path)
		}
		switch index, name := step[1], step[2]+step[3]; {
		case index != "":
			selector += "[?" + index + "]"
		case identifierRegexp.MatchString(name) && !slices.Contains([]string{"in", "true", "false", "null"}, name):
			selector += ".?" + name
		default:
			selector += "[?" + quoteCEL(name) + "]"
		}
		rest = rest[len(step[0]):]
	}
	return selector, nil
}

// quoteCEL returns a CEL string literal. It uses single quotes, which need no escaping in a double-quoted YAML string.
func quoteCEL(text string) string {
	quoted := strconv.Quote(text)
	return "'" + strings.ReplaceAll(quoted[1:len(quoted)-1], "'", `\'`) + "'"
}
