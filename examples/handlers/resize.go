// go build resize.go && queen-broker worker --queue thumbs --exec ./resize
package main

import (
	"encoding/json"
	"log"
	"os"
)

const giveUp = 65

type size struct {
	Width  int `json:"width"`
	Height int `json:"height"`
}

func main() {
	var job struct{ Args size }
	if err := json.NewDecoder(os.Stdin).Decode(&job); err != nil {
		log.Fatal(err)
	}
	if job.Args.Width <= 0 {
		log.Print("the width must be positive")
		os.Exit(giveUp)
	}
	thumb := size{200, job.Args.Height * 200 / job.Args.Width}
	if err := json.NewEncoder(os.Stdout).Encode(thumb); err != nil {
		log.Fatal(err)
	}
}
