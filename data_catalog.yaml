# yaml-language-server: $schema=data_catalog.schema.json
#
# This file holds every fact about a glacier or an archive that gdiv uses. To add a glacier, add an entry under
# `glaciers`. An invalid entry is reported with its key, its value and the allowed values.
# Units: degrees (WGS 84), metres, m/yr; dates are MM-DD. A season that includes 1 January belongs to the year in which it ends.

gdiv_format: 2

glaciers:
  synthetic: # the demo; it is invented, and lies in the open Mediterranean Sea
    label: valley glacier
    country: invented
    source: twin
    bbox: [7.0179, 42.9079, 7.0846, 42.9608]
    epsg: 32632
    tile: 32TLN
    season: {start: "06-15", end: "10-15"}
    pairing: {rule: annual}
    years: {train: [2021, 2022], validation: [2020, 2021]}
    speed: [0, 90]
    stakes: # at every second point of the two large streams; their speeds are those of the rendered ice
      - {name: A1, lon: 7.03794, lat: 42.91371, speed: {}, source: invented}
      - {name: A2, lon: 7.04116, lat: 42.92818, speed: {}, source: invented}
      - {name: A3, lon: 7.04492, lat: 42.93724, speed: {}, source: invented}
      - {name: A4, lon: 7.04075, lat: 42.94334, speed: {}, source: invented}
      - {name: A5, lon: 7.03370, lat: 42.95101, speed: {}, source: invented}
      - {name: A6, lon: 7.02676, lat: 42.95653, speed: {}, source: invented}
      - {name: B1, lon: 7.07506, lat: 42.92154, speed: {}, source: invented}
      - {name: B2, lon: 7.06134, lat: 42.92942, speed: {}, source: invented}
    twin: # points of a centreline: longitude, latitude, half width, speed
      elevation: [1500, 2450]
      relief: 1100
      snow_line: 2750
      years: [2020, 2021, 2022]
      conditions: {standing_bumps: 4, standing_crevasses: 0.09} # fitted to real scenes; see docs/study.md
      branches:
        - name: trunk
          debris: 0.4
          points:
            - [7.04469, 42.89401, 620, 110]
            - [7.04070, 42.90385, 520, 92]
            - [7.03794, 42.91371, 470, 78]
            - [7.03839, 42.92277, 440, 69.5]
            - [7.04116, 42.92818, 420, 62]
            - [7.04469, 42.93273, 400, 52]
            - [7.04492, 42.93724, 400, 43]
            - [7.04335, 42.94037, 400, 38]
            - [7.04075, 42.94334, 390, 34]
            - [7.03748, 42.94747, 370, 29]
            - [7.03370, 42.95101, 340, 25]
            - [7.02992, 42.95409, 320, 21]
            - [7.02676, 42.95653, 300, 18]
            - [7.02238, 42.95982, 270, 13]
            - [7.01674, 42.96332, 230, 8]
        - name: tributary
          debris: 0.7
          points:
            - [7.09137, 42.90921, 480, 52]
            - [7.08007, 42.91803, 420, 45]
            - [7.07506, 42.92154, 380, 41]
            - [7.06880, 42.92594, 330, 37]
            - [7.06134, 42.92942, 300, 34]
            - [7.05393, 42.93109, 280, 32]
            - [7.04895, 42.93370, 260, 31]
            - [7.04589, 42.93771, 230, 31]
        - name: eastern branch # narrow: half-widths of 5 to 18 pixels
          debris: 0.3
          points:
            - [7.06918, 42.95345, 30, 2]
            - [7.06852, 42.95335, 100, 6]
            - [7.06747, 42.95305, 150, 14]
            - [7.06538, 42.95215, 175, 26]
            - [7.06195, 42.95086, 150, 30]
            - [7.05842, 42.94846, 110, 27]
            - [7.05366, 42.94667, 85, 22]
            - [7.04843, 42.94338, 60, 16]
            - [7.04414, 42.94139, 60, 14]
        - name: western branch # narrow; it ends before it reaches the main glacier
          debris: 0.2
          points:
            - [7.01817, 42.93613, 30, 2]
            - [7.01874, 42.93633, 95, 6]
            - [7.01979, 42.93663, 145, 16]
            - [7.02179, 42.93733, 165, 30]
            - [7.02484, 42.93932, 130, 32]
            - [7.02864, 42.94072, 95, 25]
            - [7.03169, 42.94271, 70, 15]
            - [7.03322, 42.94341, 50, 7]
            - [7.03379, 42.94371, 20, 2]

  mer-de-glace:
    label: Mer de Glace
    country: France
    rgi: RGI60-11.03643
    outline: https://www.glims.org/RGI/rgi60_files/11_rgi60_CentralEurope.zip
    bbox: [6.9150, 45.8770, 6.9850, 45.9300]
    epsg: 32632
    tile: 32TLR
    season: {start: "06-15", end: "10-15"}
    pairing: {rule: annual, day_of_year_difference: 45}
    years: {train: [2021, 2022], validation: [2020, 2021]}
    speed: [0, 90]
    stakes: # GLACIOCLIM; the speed of a year refers to the 12 months before the survey of that year. Échelets has no speed for 2021, so real scenes are compared with two stakes
      - {name: Tacul, lon: 6.93652, lat: 45.89188, speed: {2018: 71.7, 2019: 69.4, 2020: 69.5, 2021: 68.9, 2022: 75.5}, source: "GLACIOCLIM, quoted"}
      - {name: Trélaporte, lon: 6.93893, lat: 45.91245, speed: {2016: 39.0, 2020: 34.1, 2021: 31.5, 2022: 32.3}, source: "GLACIOCLIM, quoted"}
      - {name: Échelets, lon: 6.92416, lat: 45.92560, speed: {2018: 18.0, 2022: 12.3}, source: "GLACIOCLIM, quoted"}
    references:
      - doi:10.3390/rs11212498

  argentiere:
    label: Argentière
    country: France
    rgi: RGI60-11.03638
    outline: https://www.glims.org/RGI/rgi60_files/11_rgi60_CentralEurope.zip
    bbox: [6.9550, 45.9350, 7.0250, 45.9850]
    epsg: 32632
    tile: 32TLR
    season: {start: "06-15", end: "10-15"}
    pairing: {rule: annual}
    years: {train: [2021, 2022], validation: [2020, 2021]}
    speed: [0, 70]
    stakes:
      - {name: P4, lon: 6.97522, lat: 45.96254, speed: {2020: 47.5, 2021: 46.4, 2022: 45.0}, source: "GLACIOCLIM, quoted"}
      - {name: P5, lon: 6.98580, lat: 45.95292, speed: {2020: 49.5, 2021: 47.4, 2022: 49.4}, source: "GLACIOCLIM, quoted"}

  aletsch:
    label: Aletsch
    country: Switzerland
    rgi: RGI60-11.01450
    outline: https://www.glims.org/RGI/rgi60_files/11_rgi60_CentralEurope.zip
    bbox: [8.0000, 46.4350, 8.0900, 46.5000]
    epsg: 32632
    tile: 32TMS
    season: {start: "07-01", end: "09-30"}
    pairing: {rule: annual}
    years: {train: [2021, 2022], validation: [2020, 2021]}
    speed: [0, 200]

  kaskawulsh:
    label: Kaskawulsh
    country: Canada
    rgi: RGI60-01.16201
    outline: https://www.glims.org/RGI/rgi60_files/01_rgi60_Alaska.zip
    bbox: [-139.1700, 60.7200, -139.0300, 60.7800]
    epsg: 32607
    tile: 07VFH
    season: {start: "05-15", end: "09-30"}
    pairing: {rule: annual}
    years: {train: [2021, 2022], validation: [2020, 2021]}
    speed: [0, 220]

  perito-moreno:
    label: Perito Moreno
    country: Argentina
    rgi: RGI60-17.00312
    outline: https://www.glims.org/RGI/rgi60_files/17_rgi60_SouthernAndes.zip
    bbox: [-73.1750, -50.5250, -72.9950, -50.4400]
    epsg: 32718
    tile: 18FXK
    season: {start: "12-01", end: "03-31"}
    pairing: {rule: interval, days: [10, 20]}
    years: {train: [2020], validation: [2020]}
    speed: [0, 900]
    references:
      - doi:10.5194/tc-15-2115-2021

  baltoro:
    label: Baltoro
    country: Pakistan
    rgi: RGI60-14.06794
    outline: https://www.glims.org/RGI/rgi60_files/14_rgi60_SouthAsiaWest.zip
    bbox: [76.3000, 35.7100, 76.3900, 35.7700]
    epsg: 32643
    tile: 43SFV
    season: {start: "06-15", end: "09-30"}
    pairing: {rule: annual}
    years: {train: [2021, 2022], validation: [2020, 2021]}
    speed: [0, 170]

  tasman:
    label: Tasman
    country: New Zealand
    rgi: RGI60-18.02342
    outline: https://www.glims.org/RGI/rgi60_files/18_rgi60_NewZealand.zip
    bbox: [170.1650, -43.6200, 170.2350, -43.5700]
    epsg: 32759
    tile: 59GMM
    season: {start: "12-01", end: "03-31"}
    pairing: {rule: annual}
    years: {train: [2021, 2022], validation: [2020, 2021]}
    speed: [0, 120]

  jakobshavn:
    label: Sermeq Kujalleq (Jakobshavn Isbræ)
    country: Greenland
    # Part of the ice sheet: the inventory has no outline, so real scenes need one of your own.
    bbox: [-49.6800, 69.1300, -49.4600, 69.2000]
    epsg: 32622
    tile: 22WEB
    season: {start: "05-01", end: "09-30"}
    pairing: {rule: interval, days: [5, 10]}
    years: {train: [2022], validation: [2022]}
    speed: [0, 9000]

  yahtse: # Landsat 8, one pair of 16 days
    label: Yahtse and Guyot
    country: United States
    # Without rgi, all ice of the inventory in the box counts: both glaciers, and their neighbours.
    outline: https://www.glims.org/RGI/rgi60_files/01_rgi60_Alaska.zip
    source: planetary-computer-landsat # it needs no login
    bbox: [-141.6320, 60.1220, -141.3980, 60.2710]
    epsg: 32607
    season: {start: "06-01", end: "09-30"}
    pairing: {rule: interval, days: [10, 20]}
    years: {train: [2016], validation: [2016]}
    max_cloud: 60 # percent, for the whole scene; the sky over the glaciers is clear
    speed: [0, 2500]

  zmutt: # Sentinel-2
    label: Zmutt
    country: Switzerland
    # Without rgi, all ice of the inventory in the box counts, also that of neighbouring glaciers.
    outline: https://www.glims.org/RGI/rgi60_files/11_rgi60_CentralEurope.zip
    bbox: [7.5750, 45.9690, 7.6590, 46.0310]
    epsg: 32632
    season: {start: "08-01", end: "09-30"}
    pairing: {rule: annual}
    years: {train: [2017, 2018], validation: [2017, 2018]}
    speed: [0, 40]

  rhone: # Sentinel-2, with speeds from GPS
    label: Rhone Glacier
    country: Switzerland
    rgi: RGI60-11.01238
    outline: https://www.glims.org/RGI/rgi60_files/11_rgi60_CentralEurope.zip
    source: planetary-computer # it needs no login, and Earth Search begins in 2017
    bbox: [8.3600, 46.5700, 8.4360, 46.6630]
    epsg: 32632
    tile: 32TMS
    season: {start: "06-15", end: "10-31"}
    pairing: {rule: annual}
    years: {train: [2015, 2016], validation: [2017, 2018], annual: [2015, 2016, 2017, 2018]}
    speed: [0, 70]
    stakes: # differential GPS, from September of the year before; GLAMOS allows scientific and non-commercial use
      - {name: S01, lon: 8.4028, lat: 46.6467, speed: {2016: 22.7, 2017: 22.4, 2018: 23.5}, source: "GLAMOS (2025), quoted"}
      - {name: S03, lon: 8.3932, lat: 46.6316, speed: {2016: 49.3, 2017: 48.7, 2018: 49.1}, source: "GLAMOS (2025), quoted"}
      - {name: S05, lon: 8.3852, lat: 46.6046, speed: {2016: 62.8, 2017: 60.8, 2018: 60.4}, source: "GLAMOS (2025), quoted"}
      - {name: S07, lon: 8.3866, lat: 46.5889, speed: {2016: 32.8, 2017: 30.1, 2018: 28.3}, source: "GLAMOS (2025), quoted"}
      - {name: S09, lon: 8.3860, lat: 46.5828, speed: {2016: 11.9, 2017: 10.0, 2018: 8.3}, source: "GLAMOS (2025), quoted"}
      - {name: S23, lon: 8.3873, lat: 46.5868, speed: {2016: 20.6, 2017: 18.7, 2018: 17.8}, source: "GLAMOS (2025), quoted"}
    stake_groups: # with the sites that `gdiv sample --real rhone` adds
      tongue: [S05, S06, S07, S08, S09, S10, S23]
      firn: [S01, S02, S03, S04, S12] # above 2,700 m; some are bare in late summer
      test: [S02, S04, S06, S08, S10, S12] # no method or setting was chosen on these
    references:
      - "GLAMOS (2025), Swiss Glacier Flow Velocity, release 2025, doi:10.18750/flowvelocity.2025.r2025"

sources:
  twin:
    label: Synthetic twin, rendered on this machine
    kind: twin
    collection: gdiv-synthetic-twin
    image: nir
    colour: {red: red, green: green, blue: blue}
    mask: scl
    offset: flag
    licence: generated data, no licence needed
  earth-search:
    label: Element 84 Earth Search, Sentinel-2 L2A
    kind: stac
    url: https://earth-search.aws.element84.com/v1
    collection: sentinel-2-l2a
    image: nir
    colour: {red: red, green: green, blue: blue}
    mask: scl
    offset: flag
    licence: Copernicus Sentinel data, free and open
    first_year: 2017
  earth-search-c1:
    label: Element 84 Earth Search, Sentinel-2 L2A Collection 1
    kind: stac
    url: https://earth-search.aws.element84.com/v1
    collection: sentinel-2-c1-l2a
    image: nir
    colour: {red: red, green: green, blue: blue}
    mask: scl
    offset: raster
    licence: Copernicus Sentinel data, free and open
    first_year: 2017
    fill_from: sentinel-2-l2a # Collection 1 lacks November 2016 to November 2019, and most of 2022; it includes baseline 05.09, which ESA does not count
  earth-search-l1c:
    label: Element 84 Earth Search, Sentinel-2 L1C, without a cloud mask; requester-pays
    kind: stac
    url: https://earth-search.aws.element84.com/v1
    collection: sentinel-2-l1c
    image: nir
    colour: {red: red, green: green, blue: blue}
    offset: raster
    licence: Copernicus Sentinel data, free and open
    first_year: 2017 # the bucket begins in 2015, but searches find no earlier items (Element84/earth-search, issue 59)
    relink: {"s3://sentinel-s2-l2a/tiles/": "s3://sentinel-s2-l1c/tiles/"} # before July 2023 (issue 73 there)
  planetary-computer:
    label: Microsoft Planetary Computer, Sentinel-2 L2A
    kind: stac
    url: https://planetarycomputer.microsoft.com/api/stac/v1
    collection: sentinel-2-l2a
    image: B08
    colour: {red: B04, green: B03, blue: B02}
    mask: SCL
    offset: baseline
    signing: planetary-computer
    licence: Copernicus Sentinel data, free and open
    first_year: 2015 # processed by Microsoft where ESA made no Level 2A
  copernicus:
    label: Copernicus Data Space, Sentinel-2 L2A Collection 1; needs the S3 keys of a free account
    kind: stac
    url: https://stac.dataspace.copernicus.eu/v1
    collection: sentinel-2-l2a
    image: B08_10m
    colour: {red: B04_10m, green: B03_10m, blue: B02_10m}
    mask: SCL_20m
    offset: raster
    licence: Copernicus Sentinel data, free and open
    first_year: 2015
  earth-search-landsat:
    label: Element 84 Earth Search, Landsat 8 and 9 Level 2
    kind: stac
    url: https://earth-search.aws.element84.com/v1
    collection: landsat-c2-l2
    image: nir08
    colour: {red: red, green: green, blue: blue}
    mask: qa_pixel
    mask_kind: qa_pixel
    scale: 0.0000275
    offset: -0.2
    licence: USGS, public domain
    first_year: 2013
  planetary-computer-landsat:
    label: Microsoft Planetary Computer, Landsat 8 and 9 Level 2
    kind: stac
    url: https://planetarycomputer.microsoft.com/api/stac/v1
    collection: landsat-c2-l2
    image: nir08
    colour: {red: red, green: green, blue: blue}
    mask: qa_pixel
    mask_kind: qa_pixel
    scale: 0.0000275
    offset: -0.2
    signing: planetary-computer
    licence: USGS, public domain
    first_year: 2013
  planetary-computer-hls-sentinel:
    label: Microsoft Planetary Computer, Harmonized Landsat Sentinel-2, scenes of Sentinel-2, 30 m
    kind: stac
    url: https://planetarycomputer.microsoft.com/api/stac/v1
    collection: hls2-s30
    image: B8A
    colour: {red: B04, green: B03, blue: B02}
    mask: Fmask
    mask_kind: fmask
    offset: 0
    nodata: -9999
    signing: planetary-computer
    licence: NASA LP DAAC, free and open
    first_year: 2021 # the collection begins in 2020, which is missing in places
  planetary-computer-hls-landsat:
    label: Microsoft Planetary Computer, Harmonized Landsat Sentinel-2, scenes of Landsat 8 and 9, 30 m
    kind: stac
    url: https://planetarycomputer.microsoft.com/api/stac/v1
    collection: hls2-l30
    image: B05
    colour: {red: B04, green: B03, blue: B02}
    mask: Fmask
    mask_kind: fmask
    offset: 0
    nodata: -9999
    signing: planetary-computer
    licence: NASA LP DAAC, free and open
    first_year: 2021 # the collection begins in 2020, which is missing in places

# Access to the buckets of s3:// links.
buckets:
  copernicus-dem-30m: {access: public, region: eu-central-1}
  copernicus-dem-90m: {access: public, region: eu-central-1}
  eodata: {access: keys, endpoint: "https://eodata.dataspace.copernicus.eu", connections: 4} # the quota of a free account (eu-cdse/documentation, Quotas.qmd)
  sentinel-s2-l1c: {access: requester-pays, region: eu-central-1}
  usgs-landsat: {access: requester-pays, region: us-west-2}

# Addresses of other data. Your own catalog can replace each of them, or switch it off with null.
# A study of scenes on your own machine contacts only those that your own catalog names.
services:
  outlines:
    - https://cluster.klima.uni-bremen.de/~oggm/rgi/www.glims.org/RGI/rgi60_files/ # mirror of OGGM
    - https://www.glims.org/RGI/rgi60_files/ # downloads have failed since August 2025
  inventory:
    glaciers: # an unofficial mirror of RGI 7.0 (CC BY 4.0); it is rewritten at times, so it has no checksum
      - https://data.source.coop/lqgentner/rgi/v7.0/glaciers/rgi7.0-glaciers.parquet
      - https://s3.us-west-2.amazonaws.com/us-west-2.opendata.source.coop/lqgentner/rgi/v7.0/glaciers/rgi7.0-glaciers.parquet
    names: https://data.source.coop/lqgentner/rgi/v7.0/glaciers/rgi7.0-glacier-names.parquet # 0.2 MB
    gazetteer: https://photon.komoot.io/api # names of OpenStreetMap (ODbL); the inventory has usable ones for 3 % of its glaciers
    countries: https://naciscdn.org/naturalearth/10m/cultural/ne_10m_admin_0_countries.zip # public domain
    aliases: # beside the labels under glaciers; the identifiers are those of OGGM's demo glaciers
      Gepatschferner: RGI60-11.00746
      Hintereisferner: RGI60-11.00897
      Kesselwandferner: RGI60-11.00787
  scenes: [earth-search-c1, planetary-computer, planetary-computer-landsat] # for a glacier without a source; none needs a login
  itslive:
    mosaic: https://its-live-data.s3.amazonaws.com/velocity_mosaic/v2/static/cog/ITS_LIVE_velocity_120m_RGI{region}A_0000_v02_v.tif
    mosaic_period: 2014 to 2022
  elevation: https://earth-search.aws.element84.com/v1/collections/cop-dem-glo-30

profiles:
  smoke:
    label: a few pairs; takes minutes and is used by the tests
    brief_by_name: true
    usable_scenes: [2, 3, 3]
    max_pairs: 4
    tile: 64
    train_steps: 8
    batch: 2
    chain: {split: space}
  demo:
    label: the whole study at the size of a CPU; takes minutes; the default
    brief_by_name: true
    usable_scenes: [4, 6, 8]
    max_pairs: 12
    tile: 64
    train_steps: 1000
    batch: 3
    chain: {network: narrow, shifts: 3, split: space} # the paper's steps at the size of a CPU, scored on unseen ice
  full:
    label: all pairs; takes hours and needs a GPU for training. Pairs follow the rule of the glacier, within one orbit and with similar sun
    usable_scenes: [7, 10, 17]
    tile: 256
    train_steps: 20000
    batch: 8
    chain: {network: narrow, shifts: 3, split: space}
  paper:
    label: the paper's method at its size, with every pair of two seasons and a RAFT of the original size; needs a GPU
    pairing: paper
    usable_scenes: [7, 10, 17]
    tile: 256
    train_steps: 6000
    batch: 2
    chain: # the band is the `image` of the source, near infrared
      min_texture: 0.8
      filter: sobel # or sobel-magnitude, none
      mask: before # or zeros, after
      registration: false
      split: random # or space, date
      rotations: true
      shifts: 0
      network: paper # or narrow
      refinements: 12 # as in the training of the original RAFT; the preset has 16
