package browser

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// Page is a window with storage and a cache of its own. Its methods fail the test on errors.
type Page struct {
	// Close closes the page. It is also called when the test ends.
	Close func()

	t       testing.TB
	browser *Browser
	session string
}

// NewPage opens an empty page of 1440 by 900 pixels.
func (b *Browser) NewPage(t testing.TB) *Page {
	t.Helper()
	var ids struct{ BrowserContextID, TargetID, SessionID string }
	must(t, b.call("", "Target.createBrowserContext", nil, &ids))
	own := Params{"browserContextId": ids.BrowserContextID}
	must(t, b.call("", "Target.createTarget", Params{"url": "about:blank", "browserContextId": ids.BrowserContextID},
		&ids))
	must(t, b.call("", "Target.attachToTarget", Params{"targetId": ids.TargetID, "flatten": true}, &ids))
	p := &Page{t: t, browser: b, session: ids.SessionID,
		Close: sync.OnceFunc(func() { _ = b.call("", "Target.disposeBrowserContext", own, nil) })}
	t.Cleanup(p.Close)
	for _, domain := range []string{"Page", "Runtime", "Log", "Network"} {
		p.Call(domain+".enable", nil)
	}
	p.Call("Emulation.setFocusEmulationEnabled", Params{"enabled": true})
	p.Call("Emulation.setDeviceMetricsOverride", Params{"width": 1440, "height": 900, "deviceScaleFactor": 1,
		"mobile": false})
	return p
}

// Call calls a DevTools protocol method on the page, and returns its result.
func (p *Page) Call(method string, params Params) (result json.RawMessage) {
	p.t.Helper()
	must(p.t, p.browser.call(p.session, method, params, &result))
	return result
}

// Navigate opens a URL as if a user had typed it. It does not wait for the page to load.
func (p *Page) Navigate(url string) {
	p.t.Helper()
	p.Call("Page.navigate", Params{"url": url})
}

func (p *Page) evaluate(expression string, into any) error {
	var out struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails json.RawMessage
	}
	err := p.browser.call(p.session, "Runtime.evaluate",
		Params{"expression": expression, "returnByValue": true, "awaitPromise": true}, &out)
	switch {
	case err != nil:
		return err
	case out.ExceptionDetails != nil:
		return errors.New(string(out.ExceptionDetails))
	}
	return json.Unmarshal(out.Result.Value, into)
}

// Eval evaluates a JavaScript expression, awaits it if it is a promise, and decodes the value.
func (p *Page) Eval(expression string, into any) {
	p.t.Helper()
	if err := p.evaluate(expression, into); err != nil {
		p.t.Fatalf("%s: %v", expression, err)
	}
}

// Wait waits until a JavaScript expression is true. It ignores evaluation errors, which occur during a navigation.
func (p *Page) Wait(expression string) {
	p.t.Helper()
	var err error
	for end := time.Now().Add(timeout); time.Now().Before(end); time.Sleep(25 * time.Millisecond) {
		ok := false
		if err = p.evaluate("Boolean("+expression+")", &ok); ok {
			return
		}
	}
	text := ""
	_ = p.evaluate(`location.href + "\n" + document.body.innerText`, &text)
	p.t.Fatalf("not true within %v: %s (%v)\n%s\n%q", timeout, expression, err, text, p.Problems())
}

// Quote returns text as a JavaScript string literal.
func Quote(text string) string {
	literal, _ := json.Marshal(text) // Encoding a string cannot fail.
	return string(literal)
}

// Find returns an expression for the first element that matches a selector and shows a text.
func Find(selector, text string) string {
	return fmt.Sprintf("[...document.querySelectorAll(%s)].find(e => e.checkVisibility() && e.innerText.includes(%s))",
		Quote(selector), Quote(text))
}

// WaitForText waits for an element that matches a selector and shows a text.
func (p *Page) WaitForText(selector, text string) {
	p.t.Helper()
	p.Wait(Find(selector, text))
}

// Click waits for an uncovered element that matches a selector and shows a text, and clicks it. The check and the click
// run in the same script, so that the element cannot move in between.
func (p *Page) Click(selector, text string) {
	p.t.Helper()
	p.Wait(`(e => {
		e.scrollIntoView({block: "center"});
		const r = e.getClientRects()[0];
		const free = e.contains(document.elementFromPoint(r.x + r.width / 2, r.y + r.height / 2));
		if (free) e.click();
		return free;
	})(` + Find(selector, text) + ")")
}

// Press presses keys in order. Each key is a character, "Enter", "Escape" or "Tab".
func (p *Page) Press(keys ...string) {
	p.t.Helper()
	for _, key := range keys {
		code, named := map[string]int{"Tab": 9, "Enter": 13, "Escape": 27}[key]
		text := map[string]string{"Enter": "\r"}[key]
		if !named {
			text = key
		}
		p.Call("Input.dispatchKeyEvent", Params{"type": "keyDown", "key": key, "text": text,
			"windowsVirtualKeyCode": code})
		p.Call("Input.dispatchKeyEvent", Params{"type": "keyUp", "key": key, "windowsVirtualKeyCode": code})
	}
}

// Problems returns the uncaught exceptions and the security policy violations of the page.
func (p *Page) Problems() []string {
	p.browser.mu.Lock()
	defer p.browser.mu.Unlock()
	return slices.Clone(p.browser.problems[p.session])
}
