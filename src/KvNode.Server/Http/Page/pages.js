// Content that comes page by page.

// The generator adds a page at each step, and yields only if another one follows. It yields an error if the same step can be tried again.
async function showPages(panel, subject, pages, more = "More", hadFocus = false) {
    panel.ariaBusy = true;
    try {
        const { done, value: failure } = await pages.next();
        if (done) {
            return;
        }
        const button = make("button", more, { className: "more", onclick: () => {
            const hasFocus = document.activeElement === button;
            button.parentElement.remove();
            showPages(panel, subject, pages, more, hasFocus);
        } });
        panel.append(make("div", [problem(subject, failure), button], { className: "further" }));
        if (hadFocus && document.activeElement === document.body) {
            button.focus({ preventScroll: true });
        }
    } catch (failure) {
        panel.append(problem(subject, failure));
    } finally {
        panel.ariaBusy = null;
    }
}

// A generator ends when it throws, and its position would be lost. So it runs each request by `yield* persist(...)`, which yields a failure.
async function* persist(request) {
    for (;;) {
        try {
            return await request();
        } catch (failure) {
            if (isDenied(failure)) {
                throw failure;
            }
            yield failure;
        }
    }
}

// Each request fills a panel of its own, so a late reply cannot get into the panel of a newer one.
function newPanel(parent, content = "") {
    const panel = make("div", content);
    parent.replaceChildren(panel);
    return panel;
}
