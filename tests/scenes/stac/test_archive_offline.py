"""The offline STAC search."""

from gdiv.scenes.archive import open_client


def test_items_are_searched_by_period_and_box_without_a_network(twin, glacier):
    undated = {"id": "undated", "properties": {}}
    client = open_client(twin["source"], [*twin["items"], undated])

    def search(**query):
        return [item["id"] for item in client.search(**query).items_as_dicts()]

    dates = {item["id"]: item["properties"]["datetime"][:10] for item in twin["items"]}
    of_2021 = [name for name, day in dates.items() if day.startswith("2021")]
    assert 0 < len(of_2021) < len(dates)
    period = f"{dates[of_2021[0]]}/{dates[of_2021[-1]]}"
    assert search(bbox=glacier.bbox, datetime=period) == of_2021
    assert search(datetime="2020-01-01/..") == list(dates)
    assert search(bbox=(100, 0, 101, 1)) == []
