package console

import (
	"html/template"
	"io/fs"
	"path"
	"strings"
	"sync"
)

// newPageTemplates returns the template of each page, by name. A template is parsed on first use, because each has its
// own copy of the layout, and most bridges serve few pages or none.
func (c *Console) newPageTemplates() map[string]func() *template.Template {
	templates := map[string]func() *template.Template{}
	files, _ := fs.Glob(embeddedFiles, "templates/*.html")
	for _, file := range files {
		name := strings.TrimSuffix(path.Base(file), ".html")
		if name != "layout" && name != "partials" {
			templates[name] = sync.OnceValue(func() *template.Template { return c.parsePage(file) })
		}
	}
	return templates
}

func (c *Console) parsePage(file string) *template.Template {
	layout := template.New("layout.html").Funcs(templateFuncs).Funcs(inventoryFuncs).Funcs(c.cacheModeFuncs())
	return template.Must(layout.ParseFS(embeddedFiles, "templates/shared/*.html", "templates/layout.html",
		"templates/partials.html", file))
}
