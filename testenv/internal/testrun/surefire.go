package testrun

import (
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// surefireReport is the XML report of one Java test class.
type surefireReport struct {
	Cases []struct {
		Class   string    `xml:"classname,attr"`
		Name    string    `xml:"name,attr"`
		Seconds float64   `xml:"time,attr"`
		Failure *struct{} `xml:"failure"`
		Error   *struct{} `xml:"error"`
		Skipped *struct {
			Message string `xml:"message,attr"`
		} `xml:"skipped"`
	} `xml:"testcase"`
}

// readSurefire returns the results in the Maven Surefire reports in dir. Java tests are never rerun.
func readSurefire(dir string) ([]result, error) {
	files, err := filepath.Glob(filepath.Join(dir, "TEST-*.xml"))
	if err != nil {
		return nil, err
	}
	var results []result
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return results, err
		}
		var report surefireReport
		if err := xml.Unmarshal(content, &report); err != nil {
			return results, fmt.Errorf("parse %s: %w", file, err)
		}
		for _, c := range report.Cases {
			r := result{
				pkg: c.Class, test: c.Name, outcome: passed, elapsed: time.Duration(c.Seconds * float64(time.Second)),
			}
			switch {
			case c.Failure != nil || c.Error != nil:
				r.outcome, r.final = failed, true
			case c.Skipped != nil:
				r.outcome, r.reason = skipped, c.Skipped.Message
			}
			results = append(results, r)
		}
	}
	return results, nil
}
