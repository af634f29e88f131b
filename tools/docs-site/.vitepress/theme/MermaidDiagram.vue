<script setup>
import { useData } from 'vitepress';
import { onMounted, ref, useId, watch } from 'vue';

const props = defineProps({ source: String });
const { isDark } = useData();
const id = useId();
const svg = ref('');

/** Mermaid is large and needs a browser, so only pages with a diagram load it. */
async function draw() {
  const { default: mermaid } = await import('mermaid');
  const theme = isDark.value ? 'dark' : 'default';
  mermaid.initialize({ startOnLoad: false, theme });
  svg.value = (await mermaid.render(`${id}-${theme}`, props.source)).svg;
}

onMounted(draw);
watch(isDark, draw);
</script>

<template>
  <div class="diagram" tabindex="0" v-html="svg" />
</template>
