// Command yaml-to-json reads manifest files with the decoder of kubectl and Argo CD.
//
// The command reads a JSON list of file contents from standard input. For each file, it prints the list of its
// documents as the API server would receive them, or null if the decoder refuses the file.
package main

import (
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"strings"

	kubejson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/yaml"
)

func documents(content string) []any {
	decoder := yaml.NewYAMLOrJSONDecoder(strings.NewReader(content), 4096)
	values := []any{}
	for {
		var raw json.RawMessage
		err := decoder.Decode(&raw)
		if errors.Is(err, io.EOF) {
			return values
		}
		var value any
		if err != nil || (len(raw) > 0 && kubejson.Unmarshal(raw, &value) != nil) {
			return nil
		}
		if value != nil {
			values = append(values, value)
		}
	}
}

func main() {
	var files []string
	if err := json.NewDecoder(os.Stdin).Decode(&files); err != nil {
		log.Fatal(err)
	}
	results := make([][]any, len(files))
	for index, content := range files {
		results[index] = documents(content)
	}
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}
