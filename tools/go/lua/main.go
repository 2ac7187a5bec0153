// Command lua-health runs a Lua health check the way Argo CD does. The script receives an object and returns
// its status and a message.
//
// The command reads `{"script": ..., "objects": [...]}` from standard input and prints a list of `{"status":
// ..., "message": ...}`. It uses the same interpreter as Argo CD, which itself takes minutes to build.
package main

import (
	"encoding/json"
	"fmt"
	"os"

	lua "github.com/yuin/gopher-lua"
	luajson "layeh.com/gopher-json"
)

type question struct {
	Script  string `json:"script"`
	Objects []any  `json:"objects"`
}

func main() {
	var asked question
	if err := json.NewDecoder(os.Stdin).Decode(&asked); err != nil {
		fail(err)
	}
	answers := make([]json.RawMessage, 0, len(asked.Objects))
	for _, object := range asked.Objects {
		answer, err := health(asked.Script, object)
		if err != nil {
			fail(err)
		}
		answers = append(answers, answer)
	}
	if err := json.NewEncoder(os.Stdout).Encode(answers); err != nil {
		fail(err)
	}
}

func health(script string, object any) (json.RawMessage, error) {
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	// These are the libraries that Argo CD offers to user scripts. None can access files or processes.
	for _, library := range []struct {
		name string
		open lua.LGFunction
	}{
		{lua.LoadLibName, lua.OpenPackage},
		{lua.BaseLibName, lua.OpenBase},
		{lua.TabLibName, lua.OpenTable},
	} {
		call := lua.P{Fn: state.NewFunction(library.open), Protect: true}
		if err := state.CallByParam(call, lua.LString(library.name)); err != nil {
			return nil, err
		}
	}
	state.PreloadModule(lua.OsLibName, clock)
	state.SetGlobal("obj", luajson.DecodeValue(state, object))
	if err := state.DoString(script); err != nil {
		return nil, err
	}
	return luajson.Encode(state.Get(-1))
}

// clock loads the subset of the "os" library that Argo CD allows.
func clock(state *lua.LState) int {
	lua.OpenOs(state)
	whole := state.CheckTable(-1)
	state.SetGlobal(lua.OsLibName, lua.LNil)
	left := state.NewTable()
	for _, name := range []string{"time", "date"} {
		left.RawSetString(name, whole.RawGetString(name))
	}
	state.Push(left)
	return 1
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
