// The database of the keys and of the console. It is a number as text, or "" for the node's default one.

const chosenDatabase = () => element("database").value;

// The choice appears when a database other than 0 has keys. An option stays, because somebody may have chosen it.
function offerDatabases(offered) {
    const choice = element("database");
    const known = Array.from(choice.options, option => option.value).slice(1);
    const numbers = new Set([...known, ...offered]);
    if (numbers.size > known.length) {
        const chosen = choice.value;
        choice.replaceChildren(choice.options[0], ...[...numbers].sort((first, second) => first - second).map(number => new Option(`Database ${number}`, number)));
        choice.value = chosen;
        choice.hidden = numbers.size === 1 && numbers.has("0");
    }
}

const showDatabases = info => offerDatabases(Object.keys(info).filter(name => /^db\d+$/.test(name)).map(name => name.slice(2)));

function chooseDatabase(database) {
    if (database === chosenDatabase()) {
        return;
    }
    offerDatabases(database === "" ? [] : [database]);
    element("database").value = database;
    showDatabase();
}

function showDatabase() {
    element("prompt").textContent = promptOf(chosenDatabase());
    showKeys();
}

element("database").addEventListener("change", () => {
    closeLink();
    showDatabase();
});
