package main

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/strategy"
)

// TestPicture checks that the SVG is well-formed, and shows every strategy in its colour in both
// plots.
func TestPicture(t *testing.T) {
	for id, set := range map[string]strategy.Set{"S1": strategy.All, "F1r": strategy.All, "P1": strategy.Pods} {
		calls := map[string][]call{}
		for _, w := range set {
			calls[w.Name] = steady(29*sec, during(2*sec, 12*sec), 1)
		}
		r := ran(t, id, calls).report("http")
		var b bytes.Buffer
		if err := picture(&b, []Report{*r}); err != nil {
			t.Fatal(err)
		}
		svg := b.String()
		for d := xml.NewDecoder(&b); ; {
			if _, err := d.Token(); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
		}
		for _, w := range set {
			drawn := strings.Count(svg, "stroke:"+strings.ToUpper(colours[w.Name]))
			if !strings.Contains(svg, ">"+w.Name+"<") || drawn < 3 { // both plots and the legend
				t.Errorf("%s: %s is drawn %d times", id, w.Name, drawn)
			}
		}
		if zoned := strings.Contains(svg, "zone B"); zoned != r.Zoned {
			t.Errorf("%s: zone B is named: %v", id, zoned)
		}
	}
}
