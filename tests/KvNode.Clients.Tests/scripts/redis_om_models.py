"""Redis OM for Python: models on JSON and on hashes."""
import os
import sys
from typing import List
from unittest import TestCase

from survive import eventually

# The library connects while it is imported.
os.environ["REDIS_OM_URL"] = f"redis://127.0.0.1:{sys.argv[1]}"
from redis_om import EmbeddedJsonModel, Field, HashModel, JsonModel, Migrator

equal = TestCase().assertEqual


class Address(EmbeddedJsonModel):
    city: str = Field(index=True)


class Person(JsonModel):
    name: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    about: str = Field(index=True, full_text_search=True)
    skills: List[str] = Field(index=True)
    address: Address


class Pet(HashModel):
    name: str = Field(index=True, full_text_search=True)
    age: int = Field(index=True, sortable=True)


def names(query):
    return [model.name for model in query.sort_by("age").all()]


Migrator().run()
Person(name="Ada", age=36, about="writes programs", skills=["math"], address=Address(city="London")).save()
Person(name="Alan", age=41, about="likes running", skills=["math", "chess"], address=Address(city="London")).save()
Person(name="Grace", age=85, about="runs programs", skills=[], address=Address(city="New York")).save()
Pet.add([Pet(name="Old Tom", age=12), Pet(name="Tom", age=3)])
print("ready", flush=True)
eventually(lambda: Pet.db().exists("new leader"))

Migrator().run()
equal(names(Person.find(Person.address.city == "New York")), ["Grace"])
equal(names(Person.find((Person.age < 41) | (Person.skills << ["chess"]))), ["Ada", "Alan"])
equal(names(Person.find((Person.about % "run") & (Person.name != "Alan"))), ["Grace"])
equal(names(Pet.find(Pet.name % "tom")), ["Tom", "Old Tom"])
equal(names(Pet.find(Pet.name == "Tom")), ["Tom"])
Person.find(Person.name == "Ada").first().update(age=90)
Person.find(Person.name == "Alan").delete()
equal(names(Person.find()), ["Grace", "Ada"])
