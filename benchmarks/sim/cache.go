package main

import (
	"bytes"
	_ "embed"
	"encoding/csv"
	"os"
	"strconv"
)

// cachedPeers holds the peers' results on the map, which change only with the simulator and the
// peers. -keep writes the file.
//
//go:embed peers.csv
var cachedPeers []byte

// known returns the cached goodput of the peers by the flags of a cell, or nil if the options
// differ from those of the map.
func (o *options) known() map[string]map[string]float64 {
	if o.draw > 0 || o.seed != mapSeed || o.seeds != mapSeeds || o.classes || o.page != 1 || o.json {
		return nil
	}
	return read(cachedPeers)
}

func read(file []byte) map[string]map[string]float64 {
	rows, err := csv.NewReader(bytes.NewReader(file)).ReadAll()
	if err != nil || len(rows) == 0 {
		return nil
	}
	known := map[string]map[string]float64{}
	for _, row := range rows[1:] {
		cell := map[string]float64{}
		for i, x := range row[1:] {
			if goodput, err := strconv.ParseFloat(x, 64); err == nil {
				cell[rows[0][i+1]] = goodput
			}
		}
		known[row[0]] = cell
	}
	return known
}

// keep writes the peers' figures.
func keep(file string, c *comparison) error {
	var b bytes.Buffer
	w := csv.NewWriter(&b)
	rows := [][]string{append([]string{"cell"}, c.peers...)}
	for _, s := range c.cells {
		row := []string{s.cell.flags()}
		for _, p := range c.peers {
			row = append(row, strconv.FormatFloat(s.by[p].goodput, 'f', 4, 64))
		}
		rows = append(rows, row)
	}
	if err := w.WriteAll(rows); err != nil {
		return err
	}
	return os.WriteFile(file, b.Bytes(), 0o644)
}
