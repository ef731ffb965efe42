"""Prints the configurations of TLC, which the files in configs hold as differences.

    python3 formal/config.py         lists the names
    python3 formal/config.py NAME    prints one configuration in full

Each specification has one file, with sections that begin with "== NAME". The first
section is a complete configuration. Each of the others is the first with its own
comment and these changes:

    Faults = 2           replaces the line that begins with the same word
    PROPERTIES Grows     likewise, or adds this keyword of TLC
    NO SYMMETRY          removes the line

So a setting must fit on one line. The text above the first section is ignored.
"""

import re
import sys
from pathlib import Path
from typing import Dict, List

CONFIGS = Path(__file__).with_name("configs")
COMMENT = "\\*"

# These are printed in this order, after the constants.
KEYWORDS = ["SYMMETRY", "VIEW", "CONSTRAINT", "INVARIANTS", "PROPERTIES"]

# The lines of a configuration without its comment, by their first word.
Settings = Dict[str, str]


class ConfigError(Exception):
    """An unknown name, or a mistake in a file of configs."""


def first_word(line: str) -> str:
    return line.split()[0]


def changed(base: Settings, name: str, lines: List[str]) -> Settings:
    """Returns base with the changes of a section. The first section has an empty base."""
    settings = dict(base)
    seen = set()

    for line in lines:
        removes = line.startswith("NO ")
        word = line[len("NO ") :].strip() if removes else first_word(line)

        if word in seen:
            raise ConfigError(f"{name} has {word} twice")
        seen.add(word)

        # With a misspelt constant, the variant would keep the value of the first section.
        may_add = not removes and (not base or word in KEYWORDS)
        if word not in base and not may_add:
            raise ConfigError(f"{name} changes {word}, which the first section of its file does not have")

        if removes:
            del settings[word]
        else:
            settings[word] = line
    return settings


def render(comment: List[str], settings: Settings) -> str:
    constants = [line for word, line in settings.items() if word not in KEYWORDS]
    checks = [settings[word] for word in KEYWORDS if word in settings]
    return "\n".join(comment + constants + checks)


def configurations() -> Dict[str, str]:
    """Returns the full text of every configuration, by its name."""
    texts: Dict[str, str] = {}

    for file in sorted(CONFIGS.glob("*.txt")):
        base: Settings = {}
        _, *sections = re.split(r"^== ", file.read_text(encoding="utf-8"), flags=re.MULTILINE)

        for section in sections:
            name, *lines = [line.rstrip() for line in section.splitlines() if line.strip()]
            if name in texts:
                raise ConfigError(f"two configurations are called {name}")

            comment = [line for line in lines if line.startswith(COMMENT)]
            changes = [line for line in lines if not line.startswith(COMMENT)]
            settings = changed(base, name, changes)

            texts[name] = render(comment, settings)
            base = base or settings
    return texts


def output(arguments: List[str]) -> str:
    if len(arguments) > 1:
        raise ConfigError("give one name, or none to list them")

    texts = configurations()
    if not arguments:
        return "\n".join(texts)

    name = arguments[0]
    if name not in texts:
        raise ConfigError(f"no configuration is called {name}: without an argument, config.py lists them")
    return texts[name]


if __name__ == "__main__":
    try:
        print(output(sys.argv[1:]))
    except ConfigError as error:
        sys.exit(f"formal: {error}")
