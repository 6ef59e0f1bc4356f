package deck_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/plugin-descriptor/deck"
)

// A variable without a dark value in the fake Deck would keep its light value, and could pass the contrast check.
func TestFakeDeck_HasDarkValueOfEachVariable(t *testing.T) {
	t.Parallel()
	themes, err := os.ReadFile("testdata/themes.css")
	must.NoError(t, err)
	_, dark, _ := strings.Cut(string(themes), `[data-theme="dark"]`)

	variables := regexp.MustCompile(`var\((--(?:color|deck)-[\w-]+)`).FindAllStringSubmatch(string(deck.Script()), -1)
	if len(variables) == 0 {
		t.Fatal("the plugin uses none of Deck's variables")
	}
	for _, match := range variables {
		if name := match[1]; !strings.Contains(dark, name+":") {
			t.Errorf("add the value of %s in Deck's dark theme to testdata/themes.css", name)
		}
	}
}
