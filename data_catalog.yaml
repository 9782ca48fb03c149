# yaml-language-server: $schema=data_catalog.schema.json
#
# This file holds every fact about a glacier or an archive that gdiv uses. To add a glacier, add an entry under
# `glaciers`. An invalid entry is reported with its key, its value and the allowed values.
# Units: degrees (WGS 84), metres, m/yr; dates are MM-DD. A season that includes 1 January belongs to the year in which it ends.

gdiv_format: 2

glaciers:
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
    twin: # the centrelines pass through the stakes and match the stake speeds there
      elevation: [1500, 2450]
      relief: 1100
      snow_line: 2750
      years: [2020, 2021, 2022]
      branches:
        - name: Mer de Glace
          ogives: true
          debris: 0.4
          points:
            - [6.94325, 45.86315, 620, 110]
            - [6.93902, 45.87298, 520, 92]
            - [6.93608, 45.88283, 470, 78]
            - [6.93652, 45.89188, 440, 69.5]
            - [6.93941, 45.89729, 420, 62]
            - [6.94311, 45.90185, 400, 52]
            - [6.94333, 45.90636, 400, 43]
            - [6.94167, 45.90948, 400, 38]
            - [6.93893, 45.91245, 390, 34]
            - [6.93547, 45.91657, 370, 29]
            - [6.93148, 45.92010, 340, 25]
            - [6.92749, 45.92317, 320, 21]
            - [6.92416, 45.92560, 300, 18]
            - [6.91954, 45.92888, 270, 13]
            - [6.91360, 45.93237, 230, 8]
        - name: Leschaux
          debris: 0.7
          points:
            - [6.99230, 45.87843, 480, 52]
            - [6.98038, 45.88722, 420, 45]
            - [6.97510, 45.89072, 380, 41]
            - [6.96850, 45.89511, 330, 37]
            - [6.96064, 45.89857, 300, 34]
            - [6.95284, 45.90023, 280, 32]
            - [6.94759, 45.90283, 260, 31]
            - [6.94435, 45.90683, 230, 31]
        - name: Charpoua # narrow: half-widths of 5 to 18 pixels
          debris: 0.3
          points:
            - [6.9688, 45.9226, 30, 2]
            - [6.9681, 45.9225, 100, 6]
            - [6.9670, 45.9222, 150, 14]
            - [6.9648, 45.9213, 175, 26]
            - [6.9612, 45.9200, 150, 30]
            - [6.9575, 45.9176, 110, 27]
            - [6.9525, 45.9158, 85, 22]
            - [6.9470, 45.9125, 60, 16]
            - [6.9425, 45.9105, 60, 14]
        - name: Thendia # narrow; it ends before it reaches the main glacier
          debris: 0.2
          points:
            - [6.9152, 45.9052, 30, 2]
            - [6.9158, 45.9054, 95, 6]
            - [6.9169, 45.9057, 145, 16]
            - [6.9190, 45.9064, 165, 30]
            - [6.9222, 45.9084, 130, 32]
            - [6.9262, 45.9098, 95, 25]
            - [6.9294, 45.9118, 70, 15]
            - [6.9310, 45.9125, 50, 7]
            - [6.9316, 45.9128, 20, 2]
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
    twin:
      elevation: [1900, 2750]
      relief: 900
      snow_line: 2800
      years: [2020, 2021, 2022]
      branches:
        - name: Argentière
          debris: 0.2
          points:
            - [7.0350, 45.9270, 520, 60]
            - [7.0120, 45.9370, 480, 56]
            - [6.9970, 45.9450, 430, 52]
            - [6.9858, 45.9529, 380, 49.5]
            - [6.9752, 45.9625, 330, 47.5]
            - [6.9690, 45.9690, 270, 42]
            - [6.9640, 45.9760, 200, 25]
            - [6.9600, 45.9830, 130, 10]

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
    twin:
      elevation: [1900, 2800]
      relief: 1000
      snow_line: 3000
      years: [2020, 2021, 2022]
      branches:
        - name: Great Aletsch
          debris: 0.15
          points:
            - [8.0250, 46.5150, 900, 190]
            - [8.0330, 46.5000, 850, 180]
            - [8.0430, 46.4800, 780, 165]
            - [8.0520, 46.4600, 740, 145]
            - [8.0560, 46.4450, 700, 125]
            - [8.0480, 46.4300, 650, 105]
            - [8.0300, 46.4180, 600, 90]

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
    twin:
      elevation: [1100, 1700]
      relief: 700
      snow_line: 2000
      years: [2020, 2021, 2022]
      branches:
        - name: Kaskawulsh
          debris: 0.3
          points:
            - [-139.2600, 60.7330, 1900, 205]
            - [-139.1900, 60.7400, 1850, 195]
            - [-139.1300, 60.7480, 1800, 180]
            - [-139.0700, 60.7540, 1800, 165]
            - [-139.0100, 60.7600, 1750, 150]
            - [-138.9500, 60.7650, 1700, 140]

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
    twin:
      elevation: [190, 600]
      relief: 700
      snow_line: 1200
      years: [2020]
      branches:
        - name: Perito Moreno
          debris: 0.05
          points:
            - [-73.2100, -50.5400, 2400, 420]
            - [-73.1600, -50.5200, 2300, 500]
            - [-73.1200, -50.5050, 2200, 580]
            - [-73.0850, -50.4900, 2100, 650]
            - [-73.0550, -50.4780, 2000, 700]
            - [-73.0250, -50.4670, 1900, 740]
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
    twin:
      elevation: [3900, 4400]
      relief: 1500
      snow_line: 5300
      years: [2020, 2021, 2022]
      branches:
        - name: Baltoro
          debris: 0.75
          points:
            - [76.4700, 35.7480, 1150, 140]
            - [76.4200, 35.7440, 1100, 125]
            - [76.3700, 35.7420, 1050, 110]
            - [76.3300, 35.7400, 1000, 90]
            - [76.2900, 35.7360, 950, 70]
            - [76.2500, 35.7320, 900, 55]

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
    twin:
      elevation: [900, 1300]
      relief: 1100
      snow_line: 2000
      years: [2020, 2021, 2022]
      branches:
        - name: Tasman
          debris: 0.6
          points:
            - [170.2400, -43.5500, 900, 110]
            - [170.2280, -43.5650, 850, 95]
            - [170.2120, -43.5820, 800, 80]
            - [170.2000, -43.5980, 760, 60]
            - [170.1930, -43.6150, 720, 40]
            - [170.1880, -43.6350, 680, 25]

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
    twin:
      elevation: [80, 600]
      relief: 250
      snow_line: 1200
      years: [2022]
      conditions: # a calving front that retreats, and mélange that drifts 80 m between two scenes
        thinning: 12
        front: {position: 0.72, advance: -900, drift: 80}
      branches:
        - name: Sermeq Kujalleq
          debris: 0.0
          points:
            - [-49.2500, 69.1550, 3000, 4200]
            - [-49.3600, 69.1600, 2900, 5000]
            - [-49.4600, 69.1640, 2800, 5900]
            - [-49.5700, 69.1670, 2700, 6900]
            - [-49.6800, 69.1690, 2600, 7900]
            - [-49.7800, 69.1700, 2500, 8600]

  yahtse: # Landsat 8, one pair of 16 days; there is no twin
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

  zmutt: # Sentinel-2; there is no twin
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

  rhone: # Sentinel-2, with speeds from GPS; there is no twin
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
    names: https://data.source.coop/lqgentner/rgi/v7.0/glaciers/rgi7.0-glacier-names.parquet # 0.2 MB
    gazetteer: https://photon.komoot.io/api # names of OpenStreetMap (ODbL); the inventory has usable ones for 3 % of its glaciers
    countries: https://naciscdn.org/naturalearth/10m/cultural/ne_10m_admin_0_countries.zip # public domain
    aliases: # beside the labels under glaciers; the identifiers are those of OGGM's demo glaciers
      Gepatschferner: RGI60-11.00746
      Hintereisferner: RGI60-11.00897
      Kesselwandferner: RGI60-11.00787
  scenes: [earth-search-c1, planetary-computer, planetary-computer-landsat] # none needs a login
  itslive:
    mosaic: https://its-live-data.s3.amazonaws.com/velocity_mosaic/v2/static/cog/ITS_LIVE_velocity_120m_RGI{region}A_0000_v02_v.tif
    mosaic_period: 2014 to 2022
  elevation: https://earth-search.aws.element84.com/v1/collections/cop-dem-glo-30

profiles:
  smoke:
    label: a few pairs of the twin; takes minutes and is used by the tests
    source: twin
    usable_scenes: [2, 3, 3]
    max_pairs: 4
    tile: 64
    train_steps: 8
    batch: 2
    chain: {split: space}
  demo:
    label: the whole study on the twin; takes minutes on a CPU; the default
    source: twin
    usable_scenes: [4, 6, 8]
    max_pairs: 12
    tile: 64
    train_steps: 1000
    batch: 3
    chain: {network: narrow, shifts: 3, split: space} # the paper's steps at the size of a CPU, scored on unseen ice
  full:
    label: the real archive; takes hours and needs a GPU for training. Pairs follow the rule of the glacier, within one orbit and with similar sun
    source: earth-search-c1 # reprocessed with one elevation model, except for filled seasons and baseline 05.09
    early_source: planetary-computer
    usable_scenes: [7, 10, 17]
    tile: 256
    train_steps: 20000
    batch: 8
    chain: {network: narrow, shifts: 3, split: space}
  paper:
    label: the paper's method at its size, with every pair of two seasons and a RAFT of the original size; needs a GPU
    source: earth-search-c1 # reprocessed with one elevation model, except for filled seasons and baseline 05.09
    early_source: planetary-computer
    pairing: paper
    usable_scenes: [7, 10, 17]
    tile: 256
    train_steps: 6000 # four core-hours on tiles of half the side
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
      refinements: 4 # as in the one run of this network, on a CPU; the preset has 16
