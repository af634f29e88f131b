// How the site's search reads words and ranks sections. The options are those of MiniSearch 7.
//
// VitePress sends the source of each function in these options to the browser, without the variables around it. So
// `searchTermOf()` is a global, and the theme imports this file to define it in the browser too.
import { stemmer } from 'stemmer';

/** People type whole questions, and these words would favor long sections, or titles such as "Add alerts". */
const STOP_WORDS = new Set(
  `a about add am an and any are as at be but by can could did do does example for from get gets getting got has
  have how i if in instead into is it its make me much my need of on only or our should so some something that the
  their them then there these they this to use vs was we what when where which while who why will with work
  working works would you your`.split(/\s+/u),
);

/** The manual's word for a word that people type instead. */
const SYNONYMS = new Map(
  [
    ['admin', 'operator'],
    ['config', 'configuration'],
    ['deployment', 'deploy'],
    ['pod', 'replica'],
    ['postgres', 'postgresql'],
    ['ui', 'dashboard'],
    ['unlock', 'release'],
  ].map(([typed, ours]) => [stemmer(typed), stemmer(ours)]),
);

/** Returns the term under which a word is indexed and looked up, so that "renewed" also finds "renews". */
globalThis.searchTermOf = (word) => {
  if (STOP_WORDS.has(word.toLowerCase())) return null;
  const stem = stemmer(word);
  return SYNONYMS.get(stem) ?? stem;
};

export const miniSearch = {
  options: { processTerm: (word) => globalThis.searchTermOf(word) },
  searchOptions: {
    // One typo is forgiven in a long word. With two, "deadlock" would find "redlock".
    fuzzy: (term) => (term.length > 5 ? 1 : false),
    boost: { title: 6, text: 2, titles: 1 },
    // Ranks the pages that explain a term above those that give its details, or only mention it.
    boostDocument: (url) => {
      if (/\/(?:api|benchmarks|design|CHANGELOG)\.html/u.test(url)) return 0.5;
      return /-reference|migration|compared-with/u.test(url) ? 0.75 : 1;
    },
  },
};
